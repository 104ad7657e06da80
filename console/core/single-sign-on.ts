// The login through an OpenID Connect provider. The tab leaves for the provider, which sends it back here with a
// code in the query. Meanwhile the tab's session storage holds the login's ticket and the view to return to.

import { signal } from '@preact/signals'
import type { BegunLogin, Offer } from '../../service/api/keystone/oidc.ts'
import { request } from './http.ts'
import { navigate } from './location.ts'
import { startSession } from './session.ts'
import { storageKey } from './storage.ts'

const PATH = '/v3/auth/oidc'
const KEY = storageKey('pending-login')

interface PendingLogin {
  readonly ticket: string
  /** The page's query and fragment. */
  readonly view: string
}

/** Why the login from which the browser has returned has failed. */
export const signOnFailure = signal<unknown>(null)

/** The console's address for such logins; null if they are not configured. Rejects with ApiError. */
export async function singleSignOnUrl(signal: AbortSignal): Promise<string | null> {
  const offer: Offer = await (await request('GET', PATH, { signal })).json()
  return offer.console_url ?? null
}

/** Rejects with ApiError. */
export async function beginSingleSignOn(consoleUrl: string): Promise<void> {
  const view = location.search + location.hash
  const home = new URL(consoleUrl).href
  // The provider returns to that address, which cannot read what this one stores.
  if (home !== location.origin + location.pathname) return location.assign(home + view)
  const { authorization_url: url, ticket }: BegunLogin = await (await request('POST', `${PATH}/logins`)).json()
  sessionStorage.setItem(KEY, JSON.stringify({ ticket, view } satisfies PendingLogin))
  location.assign(url)
}

/** Does nothing unless the provider has just sent the browser here. A failure goes to `signOnFailure`. */
export async function finishSingleSignOn(): Promise<void> {
  const callback = location.search
  const query = new URLSearchParams(callback)
  if (!query.has('state') || !(query.has('code') || query.has('error'))) return
  await redeem(callback).catch((error) => {
    signOnFailure.value = error
  })
}

async function redeem(callback: string): Promise<void> {
  const pending: PendingLogin | null = JSON.parse(sessionStorage.getItem(KEY) ?? 'null')
  sessionStorage.removeItem(KEY)
  navigate(location.pathname + (pending?.view ?? ''), { replace: true })
  if (pending === null) throw new Error('This login was not started in this tab. Log in again.')
  const response = await request('POST', `${PATH}/tokens`, { body: { ticket: pending.ticket, callback } })
  await startSession(response.headers.get('X-Subject-Token') ?? '')
}
