// Kafka clients by which the service reaches the brokers of instances.

import { fencedClientId, isEnding, readSecret, type ServicePort } from '../../broker/api/service-port.ts'
import type { Entry } from '../../broker/coordinator/catalog/entries.ts'
import { WireClient } from '../../client/connection/wire-client.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Authority } from './authority.ts'
import { boundedForOperation, boundedForSession } from './bounded-client.ts'
import { INSTANCES, type Instance, SERVICE_USER, serviceSecretContext } from './definition.ts'
import { InstanceError, needsSasl } from './errors.ts'
import { statusOf } from './status.ts'
import type { InstanceStore } from './store.ts'

const CLIENT_ID = 'milena-service'

export class InstanceClients {
  readonly #services: ServicePort
  readonly #store: InstanceStore
  readonly #authority: Authority
  /** By instance id. `addresses` tells when a client has to be replaced. */
  readonly #clients = new Map<string, { readonly addresses: string; readonly client: KafkaClient }>()

  constructor(services: ServicePort, store: InstanceStore, authority: Authority) {
    this.#services = services
    this.#store = store
    this.#authority = authority
    services.catalog.subscribe(INSTANCES, (id, entry) => {
      if (entry !== undefined && !isEnding(entry.value)) return
      this.#clients.get(id)?.client.close()
      this.#clients.delete(id)
    })
  }

  /** For one operation on the internal listener, which no ACL restricts. Rejects if no broker runs. */
  async service(instance: Instance): Promise<KafkaClient> {
    const { bootstrap, security } = await this.#internalListener(instance)
    const addresses = JSON.stringify(bootstrap)
    const known = this.#clients.get(instance.id)
    if (known?.addresses === addresses) return boundedForOperation(known.client, instance)
    known?.client.close()
    const client = new WireClient(this.#services.host, { bootstrap, security, clientId: CLIENT_ID })
    this.#clients.set(instance.id, { addresses, client })
    return boundedForOperation(client, instance)
  }

  /** As `service`, but the instance refuses its changes after those for a later revision. The caller closes it. */
  async fenced({ value, revision }: Entry<Instance>): Promise<KafkaClient> {
    const clientId = fencedClientId({ scope: 'instance', epoch: revision, attempt: 0 })
    return new WireClient(this.#services.host, { ...(await this.#internalListener(value)), clientId })
  }

  async #internalListener(instance: Instance) {
    const served = this.#served(instance)
    const bootstrap = served.map(({ report, internalPort }) => ({ host: report.internalHost, port: internalPort }))
    const password = await readSecret(this.#services, instance.serviceSecret, serviceSecretContext(instance.id))
    const tls = served[0]!.report.isInternalTls && { tls: {}, currentTrust: await this.#authority.trust() }
    return { bootstrap, security: { ...tls, sasl: { mechanism: 'PLAIN', user: SERVICE_USER, password } } as const }
  }

  /** A new client on the listener for clients, with a user's rights and the instance's limits. The caller closes it. */
  async connect(instance: Instance, login: { readonly user: string; readonly password: string }): Promise<KafkaClient> {
    const [mechanism] = instance.mechanisms
    if (mechanism === undefined) throw needsSasl()
    const bootstrap = this.#served(instance).map(({ report, port }) => ({ host: report.host, port }))
    const trusted = instance.protocol === 'SASL_SSL' ? await this.#authority.certificateForClients() : undefined
    const tls = trusted === undefined ? undefined : { trusted: trusted === null ? null : [trusted] }
    const currentTrust = tls && this.#authority.servesClients ? await this.#authority.trust() : undefined
    const security = { tls, currentTrust, sasl: { mechanism, user: login.user, password: login.password } }
    return boundedForSession(
      new WireClient(this.#services.host, { bootstrap, security, clientId: CLIENT_ID }),
      instance,
    )
  }

  close(): void {
    for (const { client } of this.#clients.values()) client.close()
    this.#clients.clear()
  }

  #served(instance: Instance) {
    const brokers = this.#store.brokersOf(instance)
    if (isEnding(instance) || instance.state === 'creating' || brokers.every(({ state }) => state !== 'running')) {
      const { status, reason } = statusOf(instance, brokers)
      const message = `The instance does not serve: its status is ${status}${reason === null ? '' : ` (${reason})`}.`
      throw new InstanceError('status-forbids', message)
    }
    return brokers.flatMap(({ report, ...broker }) => (report?.hasServed ? { ...broker, report } : []))
  }
}
