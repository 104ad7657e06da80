// The login page. It leaves the URL alone, so that the view which a link names opens after the login.

import { useEffect, useState } from 'preact/hooks'
import { ApiError } from '../core/http.ts'
import { useAction, useResource } from '../core/resource.ts'
import { logIn, loginNotice } from '../core/session.ts'
import { beginSingleSignOn, signOnFailure, singleSignOnUrl } from '../core/single-sign-on.ts'
import { Button } from '../ui/button.tsx'
import { Form, TextField } from '../ui/fields.tsx'
import { Logo } from '../ui/icon.tsx'
import { Card } from '../ui/layout.tsx'
import { ErrorNotice, Notice } from '../ui/states.tsx'

export function Login() {
  const [name, setName] = useState('')
  const [password, setPassword] = useState('')
  const { run, isBusy, error } = useAction(() => logIn(name.trim(), password))
  const consoleUrl = useResource(singleSignOnUrl, []).data
  const signOn = useAction(beginSingleSignOn)
  useEffect(() => {
    document.title = 'Log in · Milena'
    if (document.activeElement === document.body) document.querySelector('input')?.focus()
    return () => {
      signOnFailure.value = null
    }
  }, [])
  const isRefused = error instanceof ApiError && error.status === 401
  return (
    <main class="login">
      <div class="login-box">
        <Logo />
        <h1>Log in to Milena</h1>
        {consoleUrl && (
          <Card>
            <Form onSubmit={() => signOn.run(consoleUrl)}>
              <ErrorNotice error={signOn.error ?? signOnFailure.value} />
              <Button type="submit" kind="primary" icon="shield" busy={signOn.isBusy}>
                Continue with single sign-on
              </Button>
            </Form>
          </Card>
        )}
        <Card>
          <Form onSubmit={run}>
            {loginNotice.value && !error && <Notice>{loginNotice.value}</Notice>}
            <ErrorNotice error={isRefused ? 'The user name or the password is wrong.' : error} />
            <TextField label="User name" autocomplete="username" required value={name} onChange={setName} />
            <TextField
              label="Password"
              type="password"
              autocomplete="current-password"
              required
              value={password}
              onChange={setPassword}
            />
            <Button type="submit" kind={consoleUrl ? 'secondary' : 'primary'} busy={isBusy}>
              Log in
            </Button>
          </Form>
        </Card>
        {!consoleUrl && (
          <p class="muted">
            First time here? The user is <code>admin</code>. Unless a password was configured, it is in the file{' '}
            <code class="nowrap">milena-admin-password</code> in the broker’s data directory. If it is lost, restart one
            node with <code class="nowrap">milena.service.admin.reset</code> set to today’s date.
          </p>
        )}
      </div>
    </main>
  )
}
