%% Returns a digest of the cookie that this node uses for `Node`. Like that of a handshake, it doesn't show the cookie.
erlang:md5([Salt, atom_to_binary(erlang:get_cookie(Node))]).
