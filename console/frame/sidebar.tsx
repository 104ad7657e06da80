// The project switcher, the navigation and the user's menu.

import { useState } from 'preact/hooks'
import { SECTIONS } from '../core/area.ts'
import { here, href, navigate } from '../core/location.ts'
import { type ConsoleSession, logOut, switchProject } from '../core/session.ts'
import { setTheme, THEMES, theme } from '../core/theme.ts'
import { Icon } from '../ui/icon.tsx'
import { Menu } from '../ui/menu.tsx'
import { ChangePassword } from './change-password.tsx'
import { findRoute, navigationEntries } from './routing.ts'

const THEME_LABELS = { system: 'System theme', light: 'Light theme', dark: 'Dark theme' }

/** A view belongs to the sidebar entry whose path begins its own. */
const isBelow = (path: string): boolean => `${here.value.path}/`.startsWith(path === '/' ? '//' : `${path}/`)

export function Sidebar({
  session,
  onJump,
  onNavigate,
}: {
  session: ConsoleSession
  onJump(): void
  onNavigate(): void
}) {
  const entries = navigationEntries()
  return (
    <aside class="sidebar" aria-label="Sidebar">
      <ProjectSwitcher session={session} />
      <button type="button" class="jump-button" aria-keyshortcuts="Control+K Meta+K" onClick={onJump}>
        <Icon name="search" />
        <span>Jump to…</span>
        <kbd>{navigator.userAgent.includes('Mac') ? '⌘ K' : 'Ctrl K'}</kbd>
      </button>
      <nav aria-label="Main">
        {SECTIONS.map((section) => {
          const links = entries.filter((entry) => entry.section === section)
          if (links.length === 0) return null
          return (
            <div key={section} class="nav-section">
              {section !== 'Home' && <p>{section}</p>}
              {links.map(({ path, label, icon }) => (
                <a key={path} href={href(path)} aria-current={isBelow(path) ? 'page' : undefined} onClick={onNavigate}>
                  <Icon name={icon} />
                  {label}
                </a>
              ))}
            </div>
          )
        })}
      </nav>
      <UserMenu session={session} />
    </aside>
  )
}

function ProjectSwitcher({ session: { project, projects } }: { session: ConsoleSession }) {
  if (project === null) return null
  const select = (name: string) => {
    if (name === project.name) return
    // A resource of this project does not exist in the other one.
    if (findRoute(here.value.path)?.route.needs.startsWith('project:')) {
      navigate(href(navigationEntries().find(({ path }) => isBelow(path))?.path ?? '/'))
    }
    return switchProject(name)
  }
  const items = projects.map(({ name }) => ({
    label: name,
    isChecked: name === project.name,
    onSelect: () => select(name),
  }))
  return (
    <Menu label={`Project ${project.name}`} class="switcher" items={items}>
      <span class="switcher-icon">
        <Icon name="project" />
      </span>
      <span class="switcher-text">
        <small>Project</small> <strong>{project.name}</strong>
      </span>
      <Icon name="select" />
    </Menu>
  )
}

function UserMenu({ session: { user, role, domainRole } }: { session: ConsoleSession }) {
  const [isChangingPassword, setChangingPassword] = useState(false)
  const themes = THEMES.map((name) => ({
    label: THEME_LABELS[name],
    icon: name,
    isChecked: theme.value === name,
    onSelect: () => setTheme(name),
  }))
  const passwordItem = { label: 'Change password', icon: 'key', onSelect: () => setChangingPassword(true) } as const
  return (
    <>
      <Menu
        label={`Account of ${user.name}`}
        class="switcher account"
        items={[
          ...themes,
          'separator',
          ...(user.identity_provider === undefined ? [passwordItem] : []),
          { label: 'Log out', icon: 'logout', onSelect: logOut },
        ]}
      >
        <span class="switcher-icon avatar" data-initial={[...user.name][0]} aria-hidden="true" />
        <span class="switcher-text">
          <strong>{user.name}</strong> <small>Role: {role ?? domainRole ?? 'none'}</small>
        </span>
        <Icon name="select" />
      </Menu>
      {isChangingPassword && <ChangePassword onClose={() => setChangingPassword(false)} />}
    </>
  )
}
