// Logging in and out, the user's menu, projects, and the console behind a proxy.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { USER_PASSWORD } from '../broker.ts'
import type { Flow } from '../flow.ts'

const PREFIX = '/tools/milena'
const NEW_PASSWORD = 'Another-password-2'

/** Serves the broker below PREFIX, and nothing else. */
async function startProxy(target: string) {
  const server = createServer((incoming, outgoing) => {
    if (!incoming.url!.startsWith(`${PREFIX}/`)) return outgoing.writeHead(404).end()
    const options = { method: incoming.method, headers: { ...incoming.headers, host: new URL(target).host } }
    const forwarded = request(target + incoming.url!.slice(PREFIX.length), options, (response) => {
      response.pipe(outgoing.writeHead(response.statusCode!, response.headers))
    })
    return incoming.pipe(forwarded.on('error', (error) => outgoing.destroy(error)))
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${PREFIX}` }
}

export const flow: Flow = async ({ broker, visit, step }) => {
  const userId = await broker.createUser('login-ada', 'full', 'domain')
  const proxy = await startProxy(broker.url)
  const ada = await visit(null, '/no/such/page?kept=1', proxy.url)
  const { page } = ada
  const choose = async (item: string) => {
    await page.getByRole('button', { name: 'login-ada Role: full' }).click()
    await page.getByRole('menu').getByText(item).click()
  }
  ada.expectStatus(401)

  await step('below a path prefix, the login page names the password file and refuses a wrong password', async () => {
    await ada.sees('milena-admin-password')
    await ada.inspect('page')
    await page.getByLabel('User name').fill('login-ada')
    await page.getByLabel('Password').fill('not the password')
    await page.keyboard.press('Enter')
    await ada.sees('The user name or the password is wrong.')
  })

  await step('the URL survives the login and a reload, and no cookie is a credential', async () => {
    await ada.logIn('login-ada')
    await ada.sees('Page not found')
    await page.reload()
    await ada.sees('Page not found')
    assert.equal(new URL(page.url()).hash, '#/no/such/page?kept=1')
    const others = (await page.context().cookies()).filter(({ name }) => name !== 'milena_device')
    assert.deepEqual(others, [])
  })

  await step('the chosen theme and project survive a reload', async () => {
    const { project } = await broker.rest('POST', '/v3/projects', { project: { name: 'login-staging' } })
    await choose('Dark theme')
    await ada.open('/')
    await page.reload()
    await page.getByRole('button', { name: 'Project default' }).click()
    await page.getByRole('menuitemradio', { name: 'login-staging' }).click()
    await page.getByRole('button', { name: 'Project login-staging' }).waitFor()
    assert.equal(new URL(page.url()).search, '?project=login-staging')
    await page.reload()
    await page.getByRole('button', { name: 'Project login-staging' }).waitFor()
    assert.equal(await page.evaluate('getComputedStyle(document.documentElement).colorScheme'), 'dark')
    await ada.inspect('dark')
    await choose('System theme')
    await page.goto(`${proxy.url}/?project=default#/`)
    await page.getByRole('button', { name: 'Project default' }).waitFor()
    await broker.rest('DELETE', `/v3/projects/${project.id}`)
  })

  await step('a wrong old password keeps the session, and the right one changes the password', async () => {
    await choose('Change password')
    await page.getByLabel('Current password').fill('not the password')
    await page.getByLabel('New password', { exact: true }).fill(NEW_PASSWORD)
    await page.getByLabel('Repeat the new password').fill(NEW_PASSWORD)
    await page.keyboard.press('Enter')
    await ada.sees('The current password is wrong.')
    await ada.inspect('change-password')
    await page.getByLabel('Current password').fill(USER_PASSWORD)
    await page.keyboard.press('Enter')
    await ada.sees('Password changed')
  })

  await step('logging out revokes the token', async () => {
    const token: string = await page.evaluate(`localStorage.getItem('milena:${PREFIX}/:token')`)
    const status = async () =>
      (await fetch(`${broker.url}/v3/auth/projects`, { headers: { 'X-Auth-Token': token } })).status
    assert.equal(await status(), 200)
    await choose('Log out')
    await ada.sees('Log in to Milena')
    assert.equal(await status(), 401)
  })

  await step('a token that has ended returns to the login', async () => {
    await ada.logIn('login-ada', '/', NEW_PASSWORD)
    await broker.rest('DELETE', `/v3/users/${userId}`)
    await ada.sees('Your session has ended')
  })
  proxy.server.close()
}
