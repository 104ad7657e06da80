// The secured form of a test cluster: TLS and SCRAM for clients and between nodes, ACLs, the audit log, and encrypted
// topics. The clients log in as a user who has only the rights that the load needs.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { Authority, pemProperties } from '../../harness/certificates.ts'
import { eventually } from '../../harness/until.ts'
import { type Access, type Credentials, withAdmin } from './access.ts'
import { LOAD_TOPICS } from './load.ts'

const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } = kafkajs

export class Security {
  readonly protocol = 'SASL_SSL'
  readonly #authority = new Authority()
  readonly #keyFile: string
  readonly #admin: Credentials
  readonly #application: Credentials

  constructor(root: string) {
    const caFile = join(root, 'authority.pem')
    writeFileSync(caFile, this.#authority.certificate)
    this.#keyFile = join(root, 'master.key')
    writeFileSync(this.#keyFile, randomBytes(32).toString('base64'), { mode: 0o600 })
    this.#admin = { caFile, username: 'admin', password: randomBytes(12).toString('hex') }
    this.#application = { caFile, username: 'application', password: randomBytes(12).toString('hex') }
  }

  /** For the node at this address. */
  properties(host: string): string[] {
    const users = [this.#admin, this.#application].map(
      ({ username, password }) => `SCRAM-SHA-256=[name=${username},password=${password}]`,
    )
    const module = 'org.apache.kafka.common.security.scram.ScramLoginModule'
    const login = `${module} required username="admin" password="${this.#admin.password}";`
    return Object.entries({
      ...pemProperties(this.#authority.issue(`CN=${host}`, { hosts: [host] })),
      'security.inter.broker.protocol': this.protocol,
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
      'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
      'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config': login,
      'sasl.mechanism.controller.protocol': 'SCRAM-SHA-256',
      'listener.name.controller.scram-sha-256.sasl.jaas.config': login,
      'milena.scram.bootstrap.users': users.join(','),
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
      'milena.audit.enable': 'true',
      'milena.encryption.key.file': this.#keyFile,
      'milena.encryption.enable': 'true',
    }).map(([name, value]) => `${name}=${value}`)
  }

  /** Gives the application its rights, and returns its access. */
  async admit(addresses: readonly string[]): Promise<Access> {
    const acl = [AclResourceTypes.TOPIC, AclResourceTypes.GROUP, AclResourceTypes.TRANSACTIONAL_ID].flatMap(
      (resourceType) =>
        LOAD_TOPICS.map((resourceName) => ({
          resourceType,
          resourceName,
          resourcePatternType: ResourcePatternTypes.PREFIXED,
          principal: `User:${this.#application.username}`,
          host: '*',
          operation: AclOperationTypes.ALL,
          permissionType: AclPermissionTypes.ALLOW,
        })),
    )
    const asAdmin = { addresses, credentials: this.#admin }
    await eventually('the ACLs are created', () => withAdmin(asAdmin, (admin) => admin.createAcls({ acl })))
    return { addresses, credentials: this.#application }
  }
}

export async function checkDenial(access: Access): Promise<void> {
  const create = withAdmin(access, (admin) => admin.createTopics({ topics: [{ topic: 'forbidden' }] }))
  await assert.rejects(create, ({ errors }) => errors?.[0]?.type === 'TOPIC_AUTHORIZATION_FAILED')
}

export function filesWith(text: string, directories: readonly string[]): string[] {
  const paths = directories.flatMap((directory) =>
    globSync(['**/*', '.*', '.*/*'].map((glob) => join(directory, glob))),
  )
  return paths.filter((path) => contains(path, text))
}

/** A running broker can delete a file after its directory was listed. */
function contains(path: string, text: string): boolean {
  try {
    return statSync(path).isFile() && readFileSync(path).includes(text)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
}
