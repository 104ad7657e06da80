import t from 'tap'
import { checkPretended } from './pretend.ts'

t.test('a broker that takes this machine for macOS needs nothing of Linux', (t) => checkPretended(t, 'darwin'))
