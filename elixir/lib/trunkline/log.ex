defmodule Trunkline.Log do
  @moduledoc false
  # `Logger` for the package. Without a locale OTP writes `·` as one byte of Latin-1, and a line of JSON is then
  # invalid. So such a node gets ASCII. These are macros, so that a line keeps its module in the metadata.

  @doc "Notes the encoding of the node's output. It is asked once, because a full output would block each caller."
  @spec note_encoding() :: :ok
  def note_encoding do
    task = Task.async(fn -> Process.whereis(:user) && :io.getopts(:user) end)
    {_, options} = Task.yield(task, 1_000) || Task.shutdown(task, :brutal_kill) || {:timeout, nil}
    :persistent_term.put(__MODULE__, is_list(options) and options[:encoding] == :latin1)
  end

  @doc "`text` as this node can print it."
  @spec printable(String.t()) :: String.t()
  def printable(text), do: if(:persistent_term.get(__MODULE__, false), do: ascii(text), else: text)

  @spec ascii(String.t()) :: String.t()
  def ascii(text) do
    text |> String.replace(" · ", "; ") |> String.replace("…", "...") |> String.replace(~r/[^ -~]+/, "?")
  end

  defmacro info(text), do: line(:info, text)
  defmacro warning(text), do: line(:warning, text)
  defmacro error(text), do: line(:error, text)
  defmacro log(level, text), do: line(level, text)

  defp line(level, text) do
    quote do
      require Logger
      Logger.log(unquote(level), Trunkline.Log.printable(unquote(text)))
    end
  end
end
