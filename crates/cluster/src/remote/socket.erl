%% Defines `Socket` for the program that follows: the port of a link, given its controller.
%%
%% The controller of a TLS link is a process, and its socket belongs to a sibling under the same supervisor.
Socket = fun
    (Id) when is_port(Id) -> Id;
    (Id) ->
        {_, Parent} = process_info(Id, parent),
        [{_, Links}, {_, Top}] = process_info(Parent, [links, parent]),
        [Port] = [Link || Child <- Links -- [Id, Top], Link <- element(2, process_info(Child, links)), is_port(Link)],
        Port
end,
