// The console without a pointer, and in a tab that is hidden.

import assert from 'node:assert/strict'
import { createTopic } from '../../../client/admin/topics.ts'
import { ADMIN_PASSWORD } from '../../clients/dms/session.ts'
import type { Flow } from '../flow.ts'

export const flow: Flow = async ({ broker, visit, step }) => {
  for (const name of ['keyboard-alpha', 'keyboard-beta']) await createTopic(broker.kafka, { name })
  const admin = await visit(null, '/')
  const { page } = admin
  const { keyboard } = page
  const focusIsOn = (selector: string, hasText?: string) => page.locator(`${selector}:focus`, { hasText }).waitFor()

  await step('logs in, and skips the navigation', async () => {
    await focusIsOn('input')
    await keyboard.type('admin')
    await keyboard.press('Tab')
    await keyboard.type(`${ADMIN_PASSWORD}\n`)
    await page.getByRole('heading', { name: 'Overview' }).waitFor()
    await keyboard.press('Tab')
    await focusIsOn('button', 'Skip to content')
    await keyboard.press('Enter')
    await focusIsOn('main')
  })

  await step('the jump box finds a topic, and the focus moves to its page', async () => {
    await keyboard.press('Control+k')
    await focusIsOn('[role=combobox]')
    await keyboard.type('keyboard-')
    await page.getByRole('option', { name: 'keyboard-beta' }).waitFor()
    await keyboard.press('ArrowDown')
    await page.getByRole('option', { name: 'keyboard-beta', selected: true }).waitFor()
    await admin.inspect('jump')
    await keyboard.press('Enter')
    await page.getByRole('heading', { name: 'keyboard-beta', level: 1 }).waitFor()
    await focusIsOn('main')
  })

  await step('a slash focuses the search, whose text is kept in the URL', async () => {
    await admin.open('/topics')
    await page.getByRole('link', { name: 'keyboard-beta' }).waitFor()
    await keyboard.press('/')
    await keyboard.type('keyboard-al')
    await page.getByRole('link', { name: 'keyboard-beta' }).waitFor({ state: 'detached' })
    assert.equal(new URL(page.url()).hash, '#/topics?search=keyboard-al')
  })

  await step('a menu takes the arrow keys, and a dialog takes the focus and gives it back', async () => {
    await page.locator('.account').press('Enter')
    await focusIsOn('[role=menuitemradio]', 'System theme')
    await admin.inspect('menu')
    await keyboard.press('End')
    await keyboard.press('ArrowUp')
    await keyboard.press('Enter')
    await focusIsOn('dialog input')
    await keyboard.press('Escape')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    await focusIsOn('.account')
  })

  await step('a hidden tab does not poll, and catches up when it is shown', async () => {
    // A headless browser has no hidden tabs, so the page is told that it is one.
    const setHidden = (isHidden: boolean) =>
      page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
        document.dispatchEvent(new Event('visibilitychange'))`)
    await page.clock.install()
    await setHidden(true)
    await page.evaluate(`globalThis.fetchCount = 0
      globalThis.fetch = ((real) => (...args) => (fetchCount++, real(...args)))(fetch); null`)
    await admin.open('/')
    await admin.sees('Messages per second')
    const before = await page.evaluate('fetchCount')
    await page.clock.fastForward(60_000)
    assert.equal(await page.evaluate('fetchCount'), before)
    const polled = page.waitForRequest('**/milena/v1/overview')
    await setHidden(false)
    await polled
  })
}
