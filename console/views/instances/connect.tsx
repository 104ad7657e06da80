// What a client needs in order to connect to an instance.

import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import { apiResponse } from '../../core/api.ts'
import { download } from '../../core/download.ts'
import { ApiError } from '../../core/http.ts'
import { useResource } from '../../core/resource.ts'
import { Button, CopyButton } from '../../ui/button.tsx'
import { CodeBlock, Facts } from '../../ui/display.tsx'
import { Card, Disclosure, Row } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { loginCommands } from '../queues/connect.tsx'
import { type InstanceProps, instanceUrl } from './instance.ts'

const LOGIN_MODULES = {
  'SCRAM-SHA-512': 'org.apache.kafka.common.security.scram.ScramLoginModule',
  PLAIN: 'org.apache.kafka.common.security.plain.PlainLoginModule',
}

/** null without TLS, and with an authority that clients know already. */
async function loadCertificate(instance: Instance, signal: AbortSignal): Promise<string | null> {
  if (instance.kafka_security_protocol !== 'SASL_SSL') return null
  try {
    return await (await apiResponse('GET', instanceUrl(instance, '/certificate'), { signal })).text()
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null
    throw error
  }
}

function clientProperties(instance: Instance, certificateFile: string | null): string {
  const { access_user: user, sasl_enabled_mechanisms: mechanisms } = instance
  const mechanism = mechanisms.includes('SCRAM-SHA-512') ? 'SCRAM-SHA-512' : 'PLAIN'
  const login = `${LOGIN_MODULES[mechanism]} required username="${user}" password="PASSWORD";`
  return [
    `bootstrap.servers=${instance.kafka_private_connect_address}`,
    `security.protocol=${instance.kafka_security_protocol}`,
    ...(user === '' ? [] : [`sasl.mechanism=${mechanism}`, `sasl.jaas.config=${login}`]),
    ...(certificateFile === null ? [] : ['ssl.truststore.type=PEM', `ssl.truststore.location=${certificateFile}`]),
  ].join('\n')
}

const copyable = (text: string, what: string) => (
  <Row>
    <span class="mono">{text}</span>
    <CopyButton text={text} label={`Copy the ${what}`} />
  </Row>
)

export function Connect({ instance }: InstanceProps) {
  const certificate = useResource((signal) => loadCertificate(instance, signal), [instance.instance_id])
  const { name, access_user: user } = instance
  const fileName = `${name}-ca.pem`
  const commands = [
    ...loginCommands(),
    `milena instances profile ${name}`,
    `milena --profile ${name} topics create orders`,
    `echo hello | milena --profile ${name} produce orders`,
  ]
  const properties = (pem: string | null) => clientProperties(instance, pem === null ? null : fileName)
  return (
    <Loaded resource={certificate}>
      {(pem) => (
        <>
          {user === '' && (
            <Notice tone="warning">This instance has no logins: whoever reaches its port can use it.</Notice>
          )}
          <Card title="Connection">
            <Facts
              facts={[
                ['Bootstrap servers', copyable(instance.kafka_private_connect_address, 'bootstrap servers')],
                ['Protocol', instance.kafka_security_protocol],
                user !== '' && ['Mechanisms', instance.sasl_enabled_mechanisms.join(', ')],
                user !== '' && ['User', copyable(user, "user's name")],
                user !== '' && ['HTTP access', copyable(instance.rest_connect_address, 'address of HTTP access')],
              ]}
            />
          </Card>
          {pem !== null && <Certificate pem={pem} fileName={fileName} />}
          <Card title="Command line" description={pem !== null && 'The profile includes the certificate.'}>
            <CodeBlock label="the milena commands" text={commands.join('\n')} />
          </Card>
          <Card title="Kafka clients" description={user !== '' && 'Fill in the password.'}>
            <CodeBlock label="the client properties" text={properties(pem)} />
          </Card>
        </>
      )}
    </Loaded>
  )
}

function Certificate({ pem, fileName }: { pem: string; fileName: string }) {
  const save = (
    <Button icon="download" onClick={() => download(fileName, [pem], 'application/x-pem-file')}>
      Download
    </Button>
  )
  return (
    <Card title="Certificate" description="Of the authority that clients have to trust." actions={save}>
      <Disclosure summary="Show it as PEM">
        <CodeBlock label="the certificate" text={pem} />
      </Disclosure>
    </Card>
  )
}
