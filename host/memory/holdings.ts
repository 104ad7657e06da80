// What clients hold of something scarce, so that the one that holds most can be made to give way.

export class Holdings<Item> {
  total = 0
  /** The items of each client are in the order in which they were set. */
  readonly #clients = new Map<string, { total: number; readonly items: Set<Item> }>()
  readonly #items = new Map<Item, { readonly client: string; readonly amount: number }>()

  /** An amount of 0 removes the item. */
  set(item: Item, client: string, amount: number): void {
    this.remove(item)
    if (amount === 0) return
    const held = this.#clients.get(client) ?? { total: 0, items: new Set<Item>() }
    this.#clients.set(client, held)
    this.#items.set(item, { client, amount })
    held.items.add(item)
    held.total += amount
    this.total += amount
  }

  /** The oldest item of the client that holds most. */
  firstToGo(): Item | undefined {
    let largest: { total: number; readonly items: Set<Item> } | undefined
    for (const held of this.#clients.values()) if (held.total > (largest?.total ?? 0)) largest = held
    return largest?.items.values().next().value
  }

  remove(item: Item): void {
    const known = this.#items.get(item)
    if (known === undefined) return
    const held = this.#clients.get(known.client)!
    this.#items.delete(item)
    held.items.delete(item)
    held.total -= known.amount
    this.total -= known.amount
    if (held.items.size === 0) this.#clients.delete(known.client)
  }
}
