// A user's browser window. It records whatever no flow may cause: an error in the browser's console, a violation of the
// Content-Security-Policy, a request to another origin, an unexpected HTTP error, a fault of accessibility, and content
// that is off the screen of a phone.

import axe from 'axe-core'
import { type Browser, chromium, type Page } from 'playwright-core'
import { ADMIN_PASSWORD } from '../clients/dms/session.ts'
import { USER_PASSWORD } from './broker.ts'

const WAIT_LIMIT_MS = Number(process.env['WAIT_LIMIT_MS'] ?? 45_000)
const VIEWPORT = { width: 1360, height: 860 }
const PHONE = { width: 380, height: 800 }
const WIDTHS = [375, 800, 1100, 1400]
/** Names the page, and the tables and cards, whose content is wider than they are. */
const FIND_OVERFLOWS = `[...document.querySelectorAll('html, .table-scroll, .card-body, .dialog-body')]
  .filter((box) => box.scrollWidth > box.clientWidth + 1)
  .map((box) => box.className + ' ' + box.innerText.slice(0, 80))`

export const launchChromium = (): Promise<Browser> =>
  chromium.launch({ executablePath: process.env['CHROMIUM'] ?? '/usr/bin/chromium', args: ['--disable-gpu'] })

export class Visitor {
  readonly page: Page
  readonly faults: string[] = []
  readonly #url: string
  readonly #screenshots: string | undefined
  readonly #expectedStatuses = new Set<number>()

  /** `screenshots` is the start of the screenshots' paths; without it none are saved. */
  static async arrive(browser: Browser, url: string, screenshots?: string): Promise<Visitor> {
    const context = await browser.newContext({ viewport: VIEWPORT, reducedMotion: 'reduce' })
    context.setDefaultTimeout(WAIT_LIMIT_MS)
    return new Visitor(await context.newPage(), url, screenshots)
  }

  private constructor(page: Page, url: string, screenshots: string | undefined) {
    this.page = page
    this.#url = url
    this.#screenshots = screenshots
    page.on('pageerror', (error) => this.faults.push(`uncaught: ${error.stack}`))
    page.on('console', (message) => {
      // Failed requests are judged by their status. Chromium reports violations of the policy here too.
      if (message.type() !== 'error' || message.text().startsWith('Failed to load resource')) return
      this.faults.push(`console: ${message.text()}`)
    })
    page.on('request', (request) => {
      const target = new URL(request.url())
      const isLocal = target.protocol === 'data:' || target.origin === new URL(url).origin
      if (!isLocal) this.faults.push(`another origin: ${request.url()}`)
    })
    page.on('response', (response) => {
      if (response.status() < 400 || this.#expectedStatuses.has(response.status())) return
      this.faults.push(`${response.request().method()} ${response.url()}: ${response.status()}`)
    })
  }

  /** From here on, responses with these statuses are no fault. */
  expectStatus(...statuses: number[]): void {
    for (const status of statuses) this.#expectedStatuses.add(status)
  }

  /** `path` is that of a view, such as `/topics`. */
  async open(path: string): Promise<void> {
    const current = this.page.url().startsWith(this.#url) ? this.page.url().split('#')[0] : `${this.#url}/`
    await this.page.goto(`${current}#${path}`)
  }

  /** Fills in the login page, at `path` if one is given. */
  async logIn(name = 'admin', path?: string, password = name === 'admin' ? ADMIN_PASSWORD : USER_PASSWORD) {
    if (path !== undefined) await this.open(path)
    await this.page.getByLabel('User name').fill(name)
    await this.page.getByLabel('Password').fill(password)
    await this.page.getByRole('button', { name: 'Log in' }).click()
    await this.page.locator('.frame').waitFor()
  }

  /** Waits until the text is visible. */
  async sees(text: string | RegExp): Promise<void> {
    await this.page.getByText(text).filter({ visible: true }).first().waitFor()
  }

  /** Waits for the view to load, checks its accessibility and its width, and saves it in both themes and widths. */
  async inspect(name: string): Promise<void> {
    const { page } = this
    await page.locator('.loading').first().waitFor({ state: 'detached' })
    if (await page.evaluate('typeof axe === "undefined"')) await page.evaluate(axe.source)
    await this.#checkAccessibility(name)
    if (await page.evaluate('document.documentElement.scrollWidth > innerWidth')) {
      this.faults.push(`${name}: the page is wider than the window`)
    }
    await this.#save(name)
    const viewport = page.viewportSize()!
    // A menu belongs to a button that a phone may not show.
    if (viewport.width <= PHONE.width || (await page.locator('[popover][role=menu]:popover-open').count()) > 0) return
    await page.setViewportSize(PHONE)
    for (const box of await page.evaluate<string[]>(FIND_OVERFLOWS))
      this.faults.push(`${name}: too wide for a phone: ${box}`)
    await this.#save(`${name}-phone`)
    await page.setViewportSize(viewport)
  }

  /** Checks that nothing scrolls sideways on a phone, a tablet, a laptop or a desktop, and calls `check` for each. */
  async atEachWidth(name: string, check?: () => Promise<void>): Promise<void> {
    const { page } = this
    const viewport = page.viewportSize()!
    for (const width of WIDTHS) {
      await page.setViewportSize({ ...viewport, width })
      for (const box of await page.evaluate<string[]>(FIND_OVERFLOWS)) {
        this.faults.push(`${name}: too wide for ${width} px: ${box}`)
      }
      if (this.#screenshots)
        await page.screenshot({ path: `${this.#screenshots}-${name}-${width}.png`, fullPage: true })
      await check?.()
    }
    await page.setViewportSize(viewport)
  }

  async #save(name: string): Promise<void> {
    const { page } = this
    if (this.#screenshots === undefined) return
    await page.evaluate('scrollTo(0, 0)')
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme })
      await page.evaluate('new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))')
      if (colorScheme === 'dark') await this.#checkAccessibility(`${name}, dark`)
      const fullPage = (await page.locator('dialog[open], :popover-open').count()) === 0
      await page.screenshot({ path: `${this.#screenshots}-${name}-${colorScheme}.png`, fullPage })
    }
  }

  async #checkAccessibility(name: string): Promise<void> {
    const options = JSON.stringify({ preload: false, resultTypes: ['violations'] })
    const violations: axe.Result[] = await this.page.evaluate(`axe.run(${options}).then((result) => result.violations)`)
    for (const { id, help, nodes } of violations) {
      this.faults.push(`${name}: ${id}: ${help}: ${nodes[0]!.html.slice(0, 200)} ${nodes[0]!.failureSummary}`)
    }
  }
}
