// A NestJS microservice and its client, whose request and reply topics do not exist yet. Prints the reply.

require('reflect-metadata')
const { Controller, Module } = require('@nestjs/common')
const { NestFactory } = require('@nestjs/core')
const { ClientKafka, MessagePattern, Transport } = require('@nestjs/microservices')
const { firstValueFrom } = require('rxjs')

class Greeter {
  greet(name) {
    return `hello, ${name}`
  }
}
class Application {}

// Node has no syntax for decorators.
MessagePattern('greet')(Greeter.prototype, 'greet', Object.getOwnPropertyDescriptor(Greeter.prototype, 'greet'))
Controller()(Greeter)
Module({ controllers: [Greeter] })(Application)

async function main() {
  const options = { client: { brokers: [process.argv[2]] } }
  const service = await NestFactory.createMicroservice(Application, { transport: Transport.KAFKA, options })
  await service.listen()
  const client = new ClientKafka(options)
  client.subscribeToResponseOf('greet')
  await client.connect()
  // Both consumers start at the end of their topics, so a request may be too early for one of them.
  setInterval(async () => {
    process.stdout.write(`${await firstValueFrom(client.send('greet', 'world'))}\n`, () => process.exit())
  }, 500)
}

void main()
