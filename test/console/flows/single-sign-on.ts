// The login through a real OpenID Connect provider. It needs a broker of its own, whose address the provider knows.

import assert from 'node:assert/strict'
import { reservePorts } from '../../clients/brokers.ts'
import { startOpenIdProvider } from '../../harness/openid-provider.ts'
import { startBroker } from '../broker.ts'
import type { Flow, FlowTools } from '../flow.ts'

export const flow: Flow = async (tools) => {
  const url = `http://127.0.0.1:${await reservePorts(1)}`
  const provider = await startOpenIdProvider(url)
  const broker = await startBroker([
    ...Object.entries(provider.properties).map(([name, value]) => `${name}=${value}`),
    'listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
    `milena.service.listeners=${url}`,
    'milena.service.oidc.roles=platform:admin',
    'milena.acl.groups.claim.name=groups',
  ])
  try {
    await logIn(tools, provider, url)
    assert.doesNotMatch(broker.log(), /\bERROR\b/)
  } finally {
    provider.close()
    await broker.stop()
  }
}

async function logIn(
  { visit, step }: FlowTools,
  provider: Awaited<ReturnType<typeof startOpenIdProvider>>,
  url: string,
) {
  const grace = await visit(null, '/users?search=grace', url)
  const { page } = grace
  grace.expectStatus(403)
  page.on('request', (request) => {
    // The visitor has just recorded the provider's page as a request to another origin.
    if (request.isNavigationRequest() && new URL(request.url()).origin === provider.issuer) grace.faults.pop()
  })
  const signOn = () => page.getByRole('button', { name: 'Continue with single sign-on' }).click()

  await step('a user without a mapped group is told so', async () => {
    provider.accounts.set('1906', { preferred_username: 'grace@example.com', groups: ['sales'] })
    await signOn()
    await page.getByLabel('Account').fill('1906')
    await page.getByRole('button', { name: 'Sign in' }).click()
    await grace.sees('grace@example.com is in no group that has a role here.')
    await grace.inspect('refused')
  })

  await step('with a group, the login ends at the view where it began, and survives a reload', async () => {
    provider.accounts.set('1906', { preferred_username: 'grace@example.com', groups: ['platform'] })
    await signOn()
    await grace.sees('Role: admin')
    assert.equal(page.url(), `${url}/#/users?search=grace`)
    await page.reload()
    await page.getByRole('link', { name: 'grace@example.com' }).click()
    await grace.sees(`Through ${provider.issuer}`)
    await grace.inspect('user')
    await grace.open('/access-keys')
    await grace.sees('Users of single sign-on have no access keys.')
    await grace.open('/scram-users')
    await grace.sees('Log in as a local user to create one.')
  })

  await step('an ACL is created for a group, and decides for its member', async () => {
    await grace.open('/acls')
    await page.getByRole('button', { name: 'Create ACLs' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByLabel('Principal', { exact: true }).fill('Group:platform')
    await dialog.getByLabel('Resource name', { exact: true }).fill('leads')
    await grace.inspect('group-form')
    await dialog.locator('[type=submit]').click()
    await page.getByRole('cell', { name: 'Group:platform', exact: true }).waitFor()
    await grace.open('/acls/why?principal=RestUser:grace@example.com&resource_name=leads')
    await grace.sees('This ACL decides:')
    await grace.sees('Group:platform')
    await grace.inspect('group-decision')
  })

  await step('a login that the provider refuses shows the reason, and can be repeated', async () => {
    const visitor = await visit(null, '/topics', url)
    visitor.expectStatus(400, 401)
    await visitor.page.route(`${provider.issuer}/**`, (route) => {
      visitor.faults.pop()
      const state = new URL(route.request().url()).searchParams.get('state')!
      const query = new URLSearchParams({ error: 'access_denied', state, iss: provider.issuer })
      return route.fulfill({ status: 302, headers: { Location: `${url}/?${query}` } })
    })
    const button = visitor.page.getByRole('button', { name: 'Continue with single sign-on' })
    await button.click()
    await visitor.sees('access_denied')
    assert.equal(visitor.page.url(), `${url}/#/topics`)
    assert.ok(await button.isEnabled())
    await visitor.page.close()
  })

  await step('a callback that this tab has not asked for logs nobody in', async () => {
    await page.getByRole('button', { name: 'grace@example.com Role: admin' }).click()
    await page.getByRole('menu').getByText('Log out').click()
    await grace.sees('Log in to Milena')
    const begun = await (await fetch(`${url}/v3/auth/oidc/logins`, { method: 'POST' })).json()
    await page.goto(`${url}/${await provider.authorize(begun.authorization_url, '1906')}`)
    await grace.sees('This login was not started in this tab.')
    assert.equal(page.url(), `${url}/`)
  })
}
