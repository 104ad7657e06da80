// The console shares modules with the command line, and the type checker gives those Node's globals.

import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { bundleConsole } from '../../console/bundle.mjs'

t.test("the console's script uses no global that only Node has", async (t) => {
  const { gzipBase64 } = (await bundleConsole()).find(({ name }) => name === 'main.js')
  const script = gunzipSync(Buffer.from(gzipBase64, 'base64')).toString()
  t.equal(script.match(/\b(Buffer|process)\.\w+/g), null)
})
