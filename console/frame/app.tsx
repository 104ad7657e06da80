// The login page, or the frame around the current view.

import { useEffect, useErrorBoundary, useRef, useState } from 'preact/hooks'
import type { Needs } from '../core/area.ts'
import { messageOf } from '../core/http.ts'
import { here, href } from '../core/location.ts'
import { useResource } from '../core/resource.ts'
import { type ConsoleSession, refreshSession, session } from '../core/session.ts'
import { finishSingleSignOn } from '../core/single-sign-on.ts'
import { Button, LinkButton } from '../ui/button.tsx'
import { Logo } from '../ui/icon.tsx'
import { Card, Page } from '../ui/layout.tsx'
import { EmptyState, Loaded } from '../ui/states.tsx'
import { clearToasts, Toasts } from '../ui/toast.tsx'
import { JumpBox } from './jump-box.tsx'
import { Login } from './login.tsx'
import { findRoute, isAllowed } from './routing.ts'
import { Sidebar } from './sidebar.tsx'

async function restore(): Promise<true> {
  await finishSingleSignOn()
  await refreshSession()
  return true
}

export function App() {
  const restored = useResource(restore, [])
  if (session.value !== null) return <Frame key={session.value.user.id} session={session.value} />
  if (restored.data) return <Login />
  return (
    <main class="login">
      <div class="login-box">
        <Loaded resource={restored}>{() => null}</Loaded>
      </div>
    </main>
  )
}

function useShortcuts(openJumpBox: () => void): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (document.querySelector('dialog[open]') !== null) return
      if (event.key === 'k' && (event.ctrlKey || event.metaKey)) {
        event.preventDefault()
        openJumpBox()
      } else if (event.key === '/' && !(event.target as Element).matches('input, textarea, select')) {
        event.preventDefault()
        document.querySelector<HTMLElement>('main input[type=search]')?.focus()
      }
    }
    addEventListener('keydown', onKeyDown)
    return () => removeEventListener('keydown', onKeyDown)
  }, [])
}

function Frame({ session }: { session: ConsoleSession }) {
  const main = useRef<HTMLElement>(null)
  const [isJumping, setJumping] = useState(false)
  const [isMenuOpen, setMenuOpen] = useState(false)
  useShortcuts(() => setJumping(true))
  useEffect(() => clearToasts, [])

  const match = findRoute(here.value.path)
  const viewKey = JSON.stringify([session.project?.id, match?.route.path, { ...match?.params, tab: null }])
  const shownKey = useRef(viewKey)
  // As after a page load, the keyboard and the screen reader continue at the start of the new view.
  useEffect(() => {
    if (shownKey.current === viewKey) return
    shownKey.current = viewKey
    setMenuOpen(false)
    scrollTo(0, 0)
    if (!main.current!.contains(document.activeElement)) main.current!.focus({ preventScroll: true })
  }, [viewKey])

  return (
    <div class={isMenuOpen ? 'frame menu-open' : 'frame'}>
      <header class="masthead">
        <button type="button" class="skip-link button primary" onClick={() => main.current!.focus()}>
          Skip to content
        </button>
        <a class="brand" href={href('/')}>
          <Logo />
          Milena
        </a>
        <Button
          kind="ghost"
          icon={isMenuOpen ? 'close' : 'menu'}
          label="Menu"
          onClick={() => setMenuOpen(!isMenuOpen)}
        />
      </header>
      <Sidebar session={session} onJump={() => setJumping(true)} onNavigate={() => setMenuOpen(false)} />
      <main ref={main} tabIndex={-1}>
        <View key={viewKey} match={match} />
      </main>
      {isJumping && <JumpBox onClose={() => setJumping(false)} />}
      <Toasts />
    </div>
  )
}

function View({ match }: { match: ReturnType<typeof findRoute> }) {
  const [error] = useErrorBoundary((thrown) => reportError(thrown))
  if (error) return <DeadEnd title="This page failed" text={messageOf(error)} />
  if (match === null) return <DeadEnd title="Page not found" text="The console has no page at this address." />
  if (!isAllowed(match.route.needs)) return <DeadEnd title="Access denied" text={missingRole(match.route.needs)} />
  return <match.route.view params={match.params} />
}

function missingRole(needs: Needs): string {
  const [scope, role] = needs.split(':')
  const place = scope === 'project' ? 'in a project' : 'on the whole cluster'
  return `This page needs the role ${role} ${place}. An administrator can grant it.`
}

function DeadEnd({ title, text }: { title: string; text: string }) {
  return (
    <Page title={title}>
      <Card>
        <EmptyState icon="warning" title={text} action={<LinkButton href={href('/')}>Go to the overview</LinkButton>} />
      </Card>
    </Page>
  )
}
