// The least that a REST send can cost: a node:http server that parses the body and responds. Prints its port.

import { createServer } from 'node:http'

const server = createServer((request, response) => {
  const chunks: Buffer[] = []
  request.on('data', (chunk: Buffer) => chunks.push(chunk))
  request.on('end', () => {
    const { messages } = JSON.parse(Buffer.concat(chunks).toString())
    const body = JSON.stringify({ messages: messages.map(() => ({ state: 0 })) })
    response.writeHead(201, { 'Content-Type': 'application/json', 'Content-Length': body.length }).end(body)
  })
})
server.listen(0, '127.0.0.1', () => {
  const address = server.address()
  if (typeof address === 'object') process.stdout.write(`${address?.port}\n`)
})
