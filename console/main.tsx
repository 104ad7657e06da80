// The entry of the web console (docs/CONSOLE.md). views/areas.ts says how to add a view.

import { render } from 'preact'
import { App } from './frame/app.tsx'

render(<App />, document.getElementById('app')!)
