// Makes `t.match` and `t.has` compare the length of every array, at any depth. `npm test` preloads this, and the
// harnesses import it for a test file that is run by itself.
//
// tap cuts the actual array to the length of the pattern, so `{ isr: [1] }` would accept a replica that stays in the
// ISR, and `[]` would accept anything. Its comparison library does that in one override. Without the override, arrays
// are compared as in `t.same`, and their elements are still matched as patterns.

import { Has } from 'tcompare'

if (!Object.hasOwn(Has.prototype, 'objectAsArray')) throw new Error('tcompare no longer overrides objectAsArray in Has')
Reflect.deleteProperty(Has.prototype, 'objectAsArray')
