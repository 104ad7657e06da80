// The entry of the web console (docs/guides/console.md). views/areas.ts says how to add a view.

import { render } from 'preact'
import { keepFocus } from './core/focus.ts'
import { renderVisibleText } from './core/visible-text.ts'
import { App } from './frame/app.tsx'

renderVisibleText()
keepFocus()
render(<App />, document.getElementById('app')!)
