// Orders an instance, by default with logins and TLS.

import { useState } from 'preact/hooks'
import type { CreatedInstance } from '../../../service/api/dms/instances/create.ts'
import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import { api, inProject } from '../../core/api.ts'
import { messageOf } from '../../core/http.ts'
import { navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canCreateCredentials } from '../../core/session.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, SelectField, TextField } from '../../ui/fields.tsx'
import { Columns, Disclosure } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { isDefault, KEY_STATE, listKeys } from '../keys/key.ts'
import { instanceHref, NAME_HINT, NAME_PATTERN, RETENTION_POLICIES } from './instance.ts'
import { LoginFields } from './login-fields.tsx'

type Policy = Instance['retention_policy']

const PROTOCOLS = [
  { value: 'SASL_SSL', label: 'Login and TLS' },
  { value: 'SASL_PLAINTEXT', label: 'Login without TLS' },
  { value: 'PLAINTEXT', label: 'No login' },
]
/** The other choices of encryption are ids of keys. */
const NO_KEY = 'none'
const DEFAULT_KEY = 'default'
const POLICIES = Object.entries(RETENTION_POLICIES).map(([value, label]) => ({ value: value as Policy, label }))

export function CreateInstanceDialog({ onClose }: { onClose(): void }) {
  const [name, setName] = useState('')
  const [description, setDescription] = useState('')
  const [sizes, setSizes] = useState({ bandwidth: '100', storage: '100', partitions: '', brokers: '3' })
  const [protocol, setProtocol] = useState('SASL_SSL')
  const [login, setLogin] = useState({ user: 'root', password: '' })
  const [policy, setPolicy] = useState<Policy>('produce_reject')
  const [createsTopics, setCreatesTopics] = useState(false)
  const [key, setKey] = useState(NO_KEY)
  const hasLogins = protocol !== 'PLAINTEXT'
  const isRefused = hasLogins && !canCreateCredentials()

  const create = async () => {
    const body = {
      name,
      description,
      specification: `${Number(sizes.bandwidth)}MB`,
      storage_space: Number(sizes.storage),
      partition_num: Number(sizes.partitions) || undefined,
      broker_num: Number(sizes.brokers) || undefined,
      retention_policy: policy,
      enable_auto_topic: createsTopics,
      disk_encrypted_enable: key !== NO_KEY,
      disk_encrypted_key: key === NO_KEY || key === DEFAULT_KEY ? undefined : key,
      ssl_enable: hasLogins,
      ...(hasLogins && { kafka_security_protocol: protocol, access_user: login.user, password: login.password }),
    }
    const created = await api<CreatedInstance>('POST', inProject('/instances'), { body })
    navigate(instanceHref(created), { replace: true })
    for (const warning of created.warnings ?? []) toast(warning, 'warning')
  }
  const size = (key: keyof typeof sizes) =>
    ({
      type: 'number',
      min: 1,
      value: sizes[key],
      onChange: (text: string) => setSizes({ ...sizes, [key]: text }),
    }) as const
  return (
    <FormDialog
      title="Create an instance"
      size="wide"
      submitLabel="Create"
      canSubmit={!isRefused}
      onSubmit={create}
      onClose={onClose}
    >
      <TextField
        label="Name"
        required
        mono
        minLength={4}
        maxLength={64}
        pattern={NAME_PATTERN}
        hint={NAME_HINT}
        value={name}
        onChange={setName}
      />
      <Columns>
        <TextField label="Bandwidth" required hint="MiB per second, in each direction" {...size('bandwidth')} />
        <TextField label="Storage" required hint="GiB, for all replicas" {...size('storage')} />
      </Columns>
      <SelectField
        label="Security"
        options={PROTOCOLS}
        hint={hasLogins ? 'It cannot be changed later.' : 'Whoever reaches its port can use the instance.'}
        value={protocol}
        onChange={setProtocol}
      />
      {isRefused && <Notice>Log in as a local user to order an instance with logins.</Notice>}
      {hasLogins && !isRefused && <LoginFields value={login} onChange={setLogin} />}
      <KeyField value={key} onChange={setKey} />
      <Disclosure summary="More settings">
        <TextField label="Description" maxLength={1024} value={description} onChange={setDescription} />
        <Columns>
          <TextField label="Partitions" hint="Of all topics; by default 300 or more" {...size('partitions')} />
          <TextField label="Brokers" hint="At most one on each node" {...size('brokers')} />
        </Columns>
        <SelectField<Policy> label="When the storage is full" options={POLICIES} value={policy} onChange={setPolicy} />
        <Checkbox
          label="Create a topic when a client first uses it"
          value={createsTopics}
          onChange={setCreatesTopics}
        />
      </Disclosure>
    </FormDialog>
  )
}

function KeyField(props: { value: string; onChange(key: string): void }) {
  const { data: keys = [], error } = useResource(listKeys, [])
  const usable = keys.filter((key) => key.key_state === KEY_STATE.enabled && !isDefault(key))
  const options = usable.map((key) => ({ value: key.key_id, label: `With the key ${key.key_alias}` }))
  return (
    <SelectField
      label="Encryption on disk"
      options={[
        { value: NO_KEY, label: 'None' },
        { value: DEFAULT_KEY, label: "With the project's default key" },
        ...options,
      ]}
      hint="It cannot be changed later. Create keys on the page Encryption keys."
      error={error ? messageOf(error) : null}
      {...props}
    />
  )
}
