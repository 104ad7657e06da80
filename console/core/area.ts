// What a folder of views gives the frame: its routes, its entries in the sidebar and its results in the jump box.

import type { ComponentType } from 'preact'
import type { IconName } from '../ui/icon.tsx'
import type { Params } from './location.ts'

export const SECTIONS = ['Home', 'Messaging', 'Cluster', 'Security'] as const

/** A role in the current project, a role on the domain, or any login. */
export type Needs = `${'project' | 'cluster'}:${'read-only' | 'user' | 'full'}` | 'cluster:admin' | 'login'

export interface ViewProps {
  /** Decoded. An optional parameter that is absent is empty. */
  readonly params: Params
}

export interface ViewRoute {
  /** Such as `/topics/:name/:tab?`. The view is mounted anew when a parameter other than `tab` changes. */
  readonly path: string
  readonly view: ComponentType<ViewProps>
  readonly needs: Needs
  /** Puts the route, which then has no required parameter, in the sidebar and the jump box. */
  readonly nav?: { readonly section: (typeof SECTIONS)[number]; readonly label: string; readonly icon: IconName }
}

export interface JumpSource {
  /** Such as `Topic`. */
  readonly kind: string
  readonly icon: IconName
  readonly needs: Needs
  /** The first few resources whose names contain the text. */
  find(text: string, signal: AbortSignal): Promise<readonly { label: string; href: string }[]>
}

export interface Area {
  /** The first match wins. */
  readonly routes: readonly ViewRoute[]
  readonly jump?: readonly JumpSource[]
}
