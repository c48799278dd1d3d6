# Each export of elixir_types.rs returns its argument, and what Rust sees in it.
echo = fn name, value -> :erpc.call(:"types@127.0.0.1", :echo, name, [value]) end

refused = fn name, value ->
  try do
    {:accepted, echo.(name, value)}
  catch
    :error, {:exception, {:badarg, text}, _} -> text
  end
end

max = 2 ** 63 - 1
min = -max - 1

for range <- [1..5, 3..3, 1..10//4, 5..1//-1, 7..-7//-3, 1..0//1, 0..1//-1, (max - 2)..max, (min + 2)..min//-1, min..max//max] do
  numbers = Enum.to_list(range)
  {^range, ^numbers} = echo.(:range, range)
end

"last: " <> _ = refused.(:range, 1..(max + 1))

# The BEAM packs a list of up to 65,535 bytes.
for text <- ["", "plain", "caf\u00E9", "\u65E5\u672C \u{1F980}", String.duplicate("a", 70_000)] do
  charlist = String.to_charlist(text)
  {^charlist, ^text} = echo.(:charlist, charlist)
end

deep = for add <- [&[&2 | "#{&1}"], &[&2, rem(&1, 256)]], do: Enum.reduce(1..100_000, [], add)

for iodata <- ["", [], <<255, 0>>, ~c"bytes", [[], [[]]], ["a", ?b, [~c"cd", 255 | "e"] | "f"]] ++ deep do
  {binary, size} = {IO.iodata_to_binary(iodata), IO.iodata_length(iodata)}
  true = echo.(:iodata, iodata) == {binary, size}
end

"not iodata: " <> _ = refused.(:iodata, ["a", 256])

for text <- ["127.0.0.1", "255.0.10.200", "::1", "2001:db8::ff00:42:8329", "::ffff:10.0.0.1"] do
  {:ok, address} = :inet.parse_strict_address(String.to_charlist(text))
  {^address, ^text} = {back, _} = echo.(:ip, address)
  ^text = to_string(:inet.ntoa(back))
end

"not an IP address: expected a tuple of 4, got a list" = refused.(:ip, ~c"host")

for date <- [~D[2024-02-29], ~D[0000-01-01], ~D[-9999-01-01], ~D[9999-12-31]] do
  text = Date.to_iso8601(date)
  {^date, ^text} = {back, _} = echo.(:date, date)
  :eq = Date.compare(back, date)
end

dates = [~D[2024-01-01], nil, ~D[1999-12-31]]
{^dates, 2} = echo.(:dates, dates)

for at <- [~U[2024-05-01 12:34:56Z], ~U[1969-12-31 23:59:59.999999Z], ~U[9999-12-31 23:59:59.000001Z]] do
  {naive, micros} = {DateTime.to_naive(at), DateTime.to_unix(at, :microsecond)}
  {^at, ^micros} = echo.(:utc, at)
  {^naive, ^micros} = echo.(:naive, naive)
end

"~U[2024-05-01 12:00:00.123000Z]" = inspect(elem(echo.(:utc, ~U[2024-05-01 12:00:00.123Z]), 0))
"~N[2024-05-01 12:00:00]" = inspect(elem(echo.(:naive, ~N[2024-05-01 12:00:00.000000]), 0))

berlin = %{~U[2024-07-01 01:30:00Z] | time_zone: "Europe/Berlin", zone_abbr: "CEST", utc_offset: 3600, std_offset: 3600}
{~U[2024-06-30 23:30:00Z] = back, _} = echo.(:utc, berlin)
:eq = DateTime.compare(back, berlin)

"due: expected the struct Elixir.Date, got the struct Elixir.NaiveDateTime" = refused.(:options, size: 1, due: ~N[2024-01-01 00:00:00])
"due: expected the struct Elixir.Date, got the struct Elixir.DateTime" = refused.(:options, size: 1, due: berlin)
"expected the struct Elixir.Date, got a value without __struct__" = refused.(:date, Map.from_struct(~D[2024-01-01]))
"calendar: expected Calendar.ISO" <> _ = refused.(:date, %{~D[2024-01-01] | calendar: Holocene})
"the date does not exist" = refused.(:date, %{~D[2023-02-28] | day: 29})

# The shape of the library Decimal.
decimal = fn sign, coef, exp -> %{__struct__: Decimal, sign: sign, coef: coef, exp: exp} end
largest = decimal.(1, 2 ** 96 - 1, 0)

for {number, text} <- [{decimal.(-1, 1990, -2), "-19.90"}, {decimal.(-1, 0, 0), "-0"}, {largest, "#{2 ** 96 - 1}"}] do
  {^number, ^text} = echo.(:decimal, number)
end

"rust_decimal has no NaN or infinity" = refused.(:decimal, decimal.(1, :NaN, 0))
"the Decimal has more digits" <> _ = refused.(:decimal, decimal.(1, 2 ** 96, -5))

payment = %{at: ~U[2024-05-01 12:00:00.000001Z], amounts: [decimal.(1, 5, -1), largest]}
{^payment, 2} = echo.(:flat, payment)

{%{size: 1, due: ~D[2024-01-01]}, 1} = echo.(:options, size: 1, other: :ignored, due: ~D[2024-01-01], size: 2)
{%{size: 3, due: nil}, 3} = echo.(:options, size: 3)
"missing field `size`" = refused.(:options, [])
{%{a: 1, b: 2}, 2} = echo.(:map, a: 1, b: 2, a: 3)
{%{}, 0} = echo.(:map, [])

# A map of more than 32 keys has another order.
for size <- [0, 3, 100] do
  numbers = Enum.to_list(1..size//1)
  {^numbers, ^size} = echo.(:btree_set, MapSet.new(numbers))
  texts = MapSet.new(numbers, &to_string/1)
  {back, ^size} = echo.(:hash_set, texts)
  true = MapSet.new(back) == texts
end

struct = fn module, fields -> Map.put(fields, :__struct__, module) end
user = struct.(Types.User, %{name: "nil"})
{^user, "nil"} = echo.(:user, user)
"name: expected a binary, got nil" <> fix = refused.(:user, %{user | name: nil})
true = fix =~ "Option"

deleted = struct.(Types.Deleted, %{id: 1})
{^deleted, true} = echo.(:event, deleted)

for event <- [struct.(Types.Created, %{id: 1}), struct.(Types.Due, %{on: ~D[2024-01-01]}), struct.(Types.Paid, payment), ~D[2024-01-01]] do
  {^event, false} = echo.(:event, event)
end

true = refused.(:event, user) =~ "Elixir.Types.User"
true = refused.(:event, %{id: 1}) =~ "expected one of the structs"
