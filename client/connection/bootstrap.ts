// Bootstrap addresses as users write them.

import type { Address } from '../../host/network.ts'

/** Takes `HOST:PORT`, `[v6]:PORT`, `PORT` and `HOST`, and ignores a listener's name in front, as Kafka does. */
export function parseBootstrap(text: string): Address[] | null {
  const addresses: Address[] = []
  for (const part of text.split(',')) {
    const bare = part.trim().replace(/^(?!https?:)\w+:\/\//i, '')
    const address = bare.replace(/^:?(?=\d+$)/, '127.0.0.1:')
    const [, v6, name, port = '9092'] = /^(?:\[([\da-f:.]+(?:%[\w.-]+)?)\]|([\w.-]+))(?::(\d+))?$/i.exec(address) ?? []
    const host = v6 ?? name
    if (host === undefined || Number(port) < 1 || Number(port) > 65_535) return null
    addresses.push({ host, port: Number(port) })
  }
  return addresses
}
