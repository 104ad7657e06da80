// A user of an identity provider, and her session. Before release 0.8, the user's groups were not stored.

import assert from 'node:assert/strict'
import { logIn } from '../../clients/dms/session.ts'
import { Api } from '../../clients/instances/service.ts'
import { startOpenIdProvider } from '../../harness/openid-provider.ts'
import { retried } from '../../harness/until.ts'
import { CURRENT } from '../builds.ts'
import { type Case, SERVICE, withBroker, withService } from './turns.ts'

const URL = `http://${SERVICE}`
/** Single sign-on uses the provider of a listener with SASL. */
const LISTENERS = 'PLAINTEXT://127.0.0.1:19092,SASL_PLAINTEXT://127.0.0.1:19093'

async function post(path: string, body?: object): Promise<Response> {
  const headers = { 'Content-Type': 'application/json' }
  const response = await fetch(`${URL}/v3/auth/oidc/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
  assert.ok(response.ok, `${path}: ${response.status}`)
  return response
}

/** The provider is down during the check, which a session outlasts. */
export const signOn: Case<{ token: string; settings: string[] }> = {
  since: 7,
  async write({ checkout }) {
    const provider = await startOpenIdProvider(URL)
    provider.accounts.set('grace', { preferred_username: 'grace', groups: ['staff'] })
    const properties = { ...provider.properties, listeners: LISTENERS, 'milena.service.oidc.roles': 'staff:admin' }
    const settings = Object.entries(properties).map((pair) => pair.join('='))
    const use = async () => {
      const { ticket, authorization_url } = await (await retried(() => post('logins'))).json()
      const { headers } = await post('tokens', {
        ticket,
        callback: await provider.authorize(authorization_url, 'grace'),
      })
      return { token: headers.get('X-Subject-Token')!, settings }
    }
    return await withBroker(checkout, 'data', 'SIGKILL', use, [...withService(), ...settings])
  },
  check({ token, settings }) {
    const use = async () => {
      const grace = new Api(URL, token, (await logIn(SERVICE)).projectId)
      const { users } = await grace.ok('GET', '/v3/users')
      assert.deepEqual(users.map(({ name }: { name: string }) => name).sort(), ['admin', 'grace'])
      await grace.ok('POST', '/v3/projects', { project: { name: 'notes' } })
    }
    return withBroker(CURRENT, 'data', 'SIGTERM', use, [...withService(), ...settings])
  },
}
