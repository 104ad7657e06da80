import t from 'tap'
import { realHost } from '../../host/real/host.ts'
import { subjects } from './implementations.ts'

const OK = 'HTTP/1.1 200 OK\r\n'
const SIZED = `${OK}Content-Length: 2\r\n\r\nok`
const UPGRADE = 'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: other\r\n\r\n'

for (const { name, host, complete } of subjects(t)) {
  /** Sends a request for each response. After the last one the server closes the connection, if it `ends`. */
  async function outcomes(responses, ends = false) {
    const left = [...responses]
    const listener = await host.network.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
      const onBytes = (bytes) => {
        if (!Buffer.from(bytes).includes('!')) return
        const response = left.shift()
        if (response === null) return client.close()
        if (response !== '') connection.write([Buffer.from(response)])
        if (ends && left.length === 0) connection.end()
      }
      connection.start({ onBytes, onDrain() {}, onClose() {} })
    })
    const client = host.http.clientOn(await host.network.connect(listener.address))
    const results = []
    for (const _ of responses) {
      const reply = client.post('/', { Host: 'a' }, '!', 10)
      results.push(await reply.then(({ body }) => Buffer.from(body).toString()).catch(({ code }) => code))
    }
    const { isOpen } = client
    client.close()
    await listener.close()
    return [...results, isOpen ? 'open' : 'closed']
  }

  t.test(`${name}: a connection is kept until a response ends it or fails`, async (t) => {
    const chunked = `${OK}Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n1\r\nb\r\n0\r\nTrailer: x\r\n\r\n`
    const cases = [
      [[SIZED, chunked, SIZED], false, ['ok', 'ab', 'ok', 'open']],
      [[`${OK}Connection: close\r\nContent-Length: 2\r\n\r\nok`, SIZED], false, ['ok', 'ECONNRESET', 'closed']],
      [[`${OK}\r\nto the end`], true, ['to the end', 'closed']],
      [[`${OK}Content-Length: 5\r\n\r\nok`], true, ['ECONNRESET', 'closed']],
      [[''], true, ['ECONNRESET', 'closed']],
      [[`${OK}Content-Length: 11\r\n\r\n12345678901`], false, ['EMSGSIZE', 'closed']],
      [['SSH-2.0\r\n'], false, ['EPROTO', 'closed']],
      [[UPGRADE], false, ['EPROTO', 'closed']],
      [[SIZED, null], false, ['ok', 'ECONNABORTED', 'closed']],
    ]
    for (const [responses, ends, expected] of cases) t.strictSame(await complete(outcomes(responses, ends)), expected)
  })
}

t.test('a request by URL fails if the server switches protocols, or never ends the body', async (t) => {
  const { network, http } = realHost({ logLevel: 'warn' })
  async function outcome(response, timeoutMs) {
    const listener = await network.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
      connection.start({ onBytes: () => connection.write([Buffer.from(response)]), onDrain() {}, onClose() {} })
    })
    const url = `http://127.0.0.1:${listener.address.port}/`
    const code = await http.send({ url, method: 'GET', headers: {}, timeoutMs, maxSize: 10 }).catch(({ code }) => code)
    await listener.close()
    return code
  }
  t.equal(await outcome(UPGRADE, 60_000), 'EPROTO')
  t.equal(await outcome(`${OK}\r\nhalf`, 300), 'ETIMEDOUT')
})
