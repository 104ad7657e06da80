// `milena doctor --bucket` against the real S3 server, and against ports that are none. It runs in run.ts's namespace.

import { strict as assert } from 'node:assert'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { ExitCode } from '../../../cli/failure.ts'
import { Authority } from '../../harness/certificates.ts'
import { milenaCommand } from '../built.ts'
import { type Report, run } from '../harness.ts'
import { ADDRESS, KEYS } from './seaweed.ts'

export async function checkDoctor(report: Report, directory: string): Promise<void> {
  const file = join(directory, 'doctor.properties')
  async function expectCauses(url: string, properties: object, exitCode: number, causes: string[], timeout = '2m') {
    const lines = Object.entries({ ...KEYS, 'milena.remote.url': url, ...properties }).map((pair) => pair.join('='))
    writeFileSync(file, lines.join('\n'))
    const command = [...milenaCommand(join(import.meta.dirname, '../../..')), 'doctor', '--bucket', file]
    const { findings } = JSON.parse(
      await run(process.execPath, [...command, '--json', '--timeout', timeout], { exitCode }),
    )
    assert.deepEqual(
      findings.map(({ cause = 'ok' }) => cause),
      causes,
      JSON.stringify(findings),
    )
  }

  await report.check('the doctor passes the bucket, and names wrong keys and a wrong port', async () => {
    const url = `http://${ADDRESS}/bucket/doctor`
    await expectCauses(url, {}, 0, ['ok', 'ok', 'ok', 'ok'])
    await expectCauses(url, { 'milena.remote.secret.key': 'wrong' }, ExitCode.DENIED, ['bucket-keys'])
    await expectCauses(url.replace('http', 'https'), {}, ExitCode.UNREACHABLE, ['tls-not-used'])
    await expectCauses('http://127.0.0.1:1/bucket', {}, ExitCode.UNREACHABLE, ['nothing-listening'])
  })

  await report.check('the doctor names what is wrong with a certificate, and a store that is silent', async () => {
    const authority = new Authority()
    const trusting = { 'milena.remote.ca.file': join(directory, 'ca.pem') }
    writeFileSync(trusting['milena.remote.ca.file'], authority.certificate)
    for (const [options, properties, cause, timeout] of [
      [{}, {}, 'certificate-untrusted'],
      [{ hosts: ['elsewhere'] }, trusting, 'certificate-name'],
      [{ validity: [new Date('2000'), new Date('2001')] }, trusting, 'certificate-expired'],
      [{}, trusting, 'no-response', '200ms'],
    ] as const) {
      const { key, chain: cert } = authority.issue('CN=store', options)
      await using server = createServer({ key, cert })
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/bucket`
      await expectCauses(url, properties, ExitCode.UNREACHABLE, [cause], timeout)
    }
  })
}
