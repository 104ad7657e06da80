// Three voters that serve the REST API, for the suites of milena/jobs.

import { eventually } from '../../harness/until.ts'
import { type Site, sparePort, WAIT } from './site.ts'

export const IDS = [1, 2, 3]
const PASSWORD = 'Test-password-1'
const urlOf = (id: number) => `http://127.0.0.1:${sparePort(id)}`
const healthUrlOf = (id: number) => `http://127.0.0.1:${sparePort(id + 3)}`

export function jobsSite(site: Site) {
  site.settings = (id) => ({
    'milena.service.listeners': urlOf(id),
    'milena.http.listeners': healthUrlOf(id),
    'milena.service.admin.password': PASSWORD,
  })
  const isInSync = async (id: number) => (await fetch(`${healthUrlOf(id)}/in-sync`)).ok
  return {
    inSync: () =>
      eventually('all nodes are in sync', async () => (await Promise.all(IDS.map(isInSync))).every(Boolean), WAIT),

    /** Starts the nodes. Resolves to the library's connection, as options and as the variables of a process. */
    async serve() {
      await site.start(...IDS)
      const login = { MILENA_SERVICE: urlOf(1), MILENA_PASSWORD: PASSWORD, XDG_CONFIG_HOME: site.root }
      const key = await eventually('a key', () => site.command(['jobs-env', '--json'], { env: login }), WAIT)
      const env = { ...JSON.parse(/\{.*\}/s.exec(key)![0]), MILENA_SERVICE: IDS.map(urlOf).join() }
      const connection = { urls: IDS.map(urlOf), accessKey: env.MILENA_ACCESS_KEY, secretKey: env.MILENA_SECRET_KEY }
      return { connection, env }
    },
  }
}
