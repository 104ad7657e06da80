// Names the clients that hold most of a broker's connections, or of the memory of those. Clients are counted by user
// and address, since many draw a new client id for each connection.

import { printable } from '../../host/logging/log-line.ts'
import type { ClientIdentity } from '../network/clients/client.ts'
import type { Server } from '../network/server.ts'
import { clientText, firstFew } from './checks/refusals.ts'
import type { ProblemSources } from './sources.ts'

type Connection = Server['connections'] extends Iterable<infer One> ? One : never

interface Holding {
  readonly client: ClientIdentity
  readonly amount: number
}

/** Such as `client "web" at 10.0.0.7 on CLIENTS holds 836 connections`. Empty if nobody holds any. */
export function holdersText(
  { servers, clientList }: Pick<ProblemSources, 'servers' | 'clientList'>,
  amountOf: (connection: Connection) => number = () => 1,
  amountText: (amount: number) => string = (count) => `${count} connections`,
): string {
  const holdings = servers.flatMap(({ connections }) =>
    Array.from(connections, (one) => ({ client: clientList.identityOf(one.peer)!, amount: amountOf(one) })),
  )
  const byOwner = Map.groupBy(holdings, ({ client }) => `${client.address} ${client.user}`)
  const owners = Array.from(byOwner.values(), (own) => {
    const byId = Array.from(Map.groupBy(own, ({ client }) => client.clientId).values(), totalOf)
    return totalOf(descending(byId))
  })
  const leading = descending(owners).filter(({ amount }, _, [first]) => amount > 0 && amount * 10 >= first!.amount)
  const textOf = ({ client, amount }: Holding) => `${clientText(client)} holds ${amountText(amount)}`
  return printable(firstFew(leading, textOf))
}

const descending = (holdings: Holding[]): Holding[] => holdings.sort((a, b) => b.amount - a.amount)

/** The first client stands for all. */
function totalOf(holdings: readonly Holding[]): Holding {
  return { client: holdings[0]!.client, amount: holdings.reduce((sum, { amount }) => sum + amount, 0) }
}
