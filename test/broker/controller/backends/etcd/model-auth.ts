// The authentication of the etcd model: one user, and tokens that behave as JWTs. auth-suite.ts holds it to the
// behaviour of a real etcd.

import { type AuthAdmin, LOGIN } from './auth-suite.ts'
import { Refusal } from './model-store.ts'

export class ModelAuth implements AuthAdmin {
  /** Logins that etcd has checked, refused ones too. */
  loginCount = 0
  /** Called after each login, before its token can be used. */
  onLogin: () => void = () => {}
  #isEnabled = false
  #isPermitted = true
  #password = LOGIN.password
  #revision = 1
  /** The revision at which each valid token was issued. */
  readonly #tokens = new Map<string, number>()

  async setEnabled(isEnabled: boolean): Promise<void> {
    this.#isEnabled = isEnabled
    this.#revision++
  }

  async setPassword(password: string): Promise<void> {
    this.#password = password
    this.#revision++
  }

  async setPermitted(isPermitted: boolean): Promise<void> {
    this.#isPermitted = isPermitted
    this.#revision++
  }

  async changeOtherRole(): Promise<void> {
    this.#revision++
  }

  async expireTokens(): Promise<void> {
    this.#tokens.clear()
  }

  logIn({ name, password }: typeof LOGIN): string {
    if (!this.#isEnabled) throw new Refusal(9, 400, 'authentication is not enabled')
    const token = `token.${++this.loginCount}`
    if (name !== LOGIN.name || password !== this.#password) {
      throw new Refusal(3, 400, 'authentication failed, invalid user ID or password')
    }
    this.#tokens.set(token, this.#revision)
    this.onLogin()
    return token
  }

  authorize(token: string | undefined): void {
    if (token === undefined && !this.#isEnabled) return
    if (token === undefined) throw new Refusal(3, 400, 'user name is empty')
    // etcd 3.4 refuses a token while authentication is disabled. Later releases ignore it.
    if (!this.#isEnabled || !this.#tokens.has(token)) throw new Refusal(16, 401, 'invalid auth token')
    if (this.#tokens.get(token) !== this.#revision) throw new Refusal(3, 400, 'revision of auth store is old')
    if (!this.#isPermitted) throw new Refusal(7, 403, 'permission denied')
  }
}
