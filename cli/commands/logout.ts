// milena logout: revokes and forgets the tokens that this user's commands hold for one service.

import type { Command } from 'commander'
import type { Context } from '../context.ts'
import { RestFailure } from '../rest/http.ts'
import { revoke } from '../rest/keystone.ts'
import { httpService } from '../rest/rest-client.ts'
import { maySend } from '../rest/sessions.ts'
import { readSessions, type StoredSession, writeSessions } from '../rest/token-file.ts'

export function register(logout: Command, context: Context): void {
  logout.action(async () => {
    const settings = await context.settings()
    const http = httpService(settings)
    const all = readSessions()
    const own = all.filter(({ service }) => http.sharesNodeWith(service))
    // Forgotten first, so that no token stays on this machine if the service cannot be reached.
    if (own.length > 0) writeSessions(all.filter((session) => !own.includes(session)))
    const end = async (session: StoredSession): Promise<void> => {
      const service = httpService({ ...settings, service: session.service })
      if (await maySend(service, session)) await revoke(service, session.token)
      else context.output.warn(`a token is deleted but not revoked: what listens at ${http.url} does not know it`)
    }
    for (const session of own) {
      await end(session).catch((error: unknown) => {
        const hasEnded = error instanceof RestFailure && [401, 404].includes(error.status)
        if (hasEnded) return
        context.output.warn('the tokens are deleted from this machine, but stay valid until they expire')
        throw error
      })
    }
    const text = own.length === 0 ? `You were not logged in to ${http.url}.` : `Logged out of ${http.url}.`
    context.output.result({ service: http.url, revoked: own.length }, text)
  })
}
