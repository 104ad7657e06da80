// A job's body as JSON: its text, and its type after JSON.stringify and JSON.parse.

type Plain = string | number | boolean | null | readonly Plain[] | { readonly [name: string]: Plain }
/** An object loses such a member, and an array has null in its place. */
type Dropped = undefined | symbol | ((...parameters: never[]) => unknown)
type Emptied = ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | RegExp

type Element<Value> = unknown extends Value ? Value : Value extends Dropped ? null : Json<Value>
type Member<Value> = unknown extends Value ? Value : Value extends Dropped ? undefined : Json<Value>
type KeptName<Name, Value> = Name extends symbol
  ? never
  : unknown extends Value
    ? Name
    : [Value] extends [Dropped]
      ? never
      : Name

/** What JSON makes of a value: a Date arrives as a string, a Map as an empty object, and a method not at all. */
export type Json<Value> = unknown extends Value
  ? Value
  : Value extends Plain
    ? Value
    : Value extends { toJSON(...parameters: never[]): infer Replacement }
      ? Json<Replacement>
      : Value extends Dropped | bigint
        ? never
        : Value extends Emptied
          ? Record<string, never>
          : Value extends readonly unknown[]
            ? { [At in keyof Value]: Element<Value[At]> }
            : { [Name in keyof Value as KeptName<Name, Value[Name]>]: Member<Value[Name]> }

export function bodyText(body: unknown): string {
  const json: string | undefined = JSON.stringify(body)
  if (json === undefined) throw new TypeError("A job's body must be a JSON value")
  return json
}
