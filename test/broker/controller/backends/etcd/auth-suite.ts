// Changes of authentication under a client that stays open. The same checks run on the model and on a real etcd, in
// this order, beginning with authentication disabled.

import assert from 'node:assert/strict'
import type { EtcdClient } from '../../../../../broker/controller/backends/etcd/client.ts'
import type { Subject } from './suite.ts'

export const LOGIN = { name: 'milena', password: 'secret' }
const KEY = '/milena/default/checked'

export interface AuthAdmin {
  setEnabled(isEnabled: boolean): Promise<void>
  setPassword(password: string): Promise<void>
  /** Whether the user's role covers the cluster's keys. */
  setPermitted(isPermitted: boolean): Promise<void>
  changeOtherRole(): Promise<void>
  expireTokens(): Promise<void>
}

const write = (client: EtcdClient) => client.txn([], [{ put: KEY, value: 'x' }])

/** Makes each kind of call, and `change` before each. */
async function serves(client: EtcdClient, change = async () => {}): Promise<void> {
  const lease = await client.grant(600)
  await client.txn([], [{ put: KEY, value: 'leased', lease }])
  const read = () => client.range(KEY, `${KEY}0`, 10)
  const calls = [
    async () => assert.equal(await client.keepAlive(lease), true),
    async () => assert.equal((await read()).length, 1),
    () => client.revoke(lease),
    async () => assert.equal((await write(client)).succeeded, true),
  ]
  for (const call of calls) {
    await change()
    await call()
  }
}

export const authSuite: Readonly<Record<string, (subject: Subject & { readonly admin: AuthAdmin }) => Promise<void>>> =
  {
    async 'authentication is enabled'({ client, admin }) {
      await serves(client)
      await admin.setEnabled(true)
      await serves(client)
    },

    async 'another role changes'({ client, admin }) {
      await serves(client, () => admin.changeOtherRole())
    },

    async 'the token expires'({ client, admin }) {
      await admin.expireTokens()
      await serves(client)
    },

    async 'the permission is revoked, and granted again'({ client, admin }) {
      await admin.setPermitted(false)
      await assert.rejects(write(client), { reason: 'refused', message: /permission denied/ })
      await admin.setPermitted(true)
      await serves(client)
    },

    async 'the password is changed, and changed back'({ client, admin, sleep }) {
      await admin.setPassword('another')
      await assert.rejects(write(client), { reason: 'refused', message: /invalid user ID or password/ })
      await admin.setPassword(LOGIN.password)
      // The client remembers a refused login for two seconds.
      await sleep(2100)
      await serves(client)
    },

    async 'authentication is disabled, and enabled again'({ client, admin }) {
      await admin.setEnabled(false)
      await serves(client)
      await admin.setEnabled(true)
      await serves(client)
    },
  }
