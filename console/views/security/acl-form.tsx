// Creates the ACLs of one principal on one resource pattern, one for each chosen operation.

import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { formatCount } from '../../core/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, SelectField, TextField } from '../../ui/fields.tsx'
import { Columns, Stack } from '../../ui/layout.tsx'
import { toast } from '../../ui/toast.tsx'
import { ACLS, type Acl, CLUSTER_NAME, operationsOn, RESOURCE_TYPES, toPrincipal } from './acl.tsx'

const BLANK: Acl = {
  permission: 'allow',
  principal: '',
  host: '*',
  operation: 'read',
  resource_type: 'topic',
  pattern_type: 'literal',
  resource_name: '',
}

function thirdsOf(list: readonly string[]): string[][] {
  const size = Math.ceil(list.length / 3)
  return [0, 1, 2].map((index) => list.slice(index * size, (index + 1) * size))
}

export function AclForm(props: { initial?: Partial<Acl>; onCreated(): void; onClose(): void }) {
  const [acl, setAcl] = useState({ ...BLANK, ...props.initial })
  const [chosen, setChosen] = useState([acl.operation])
  const field = (name: keyof Acl) => ({
    value: acl[name],
    onChange: (value: string) => setAcl((old) => ({ ...old, [name]: value })),
  })
  const offered = ['all', ...operationsOn(acl.resource_type)]
  const operations = offered.filter((operation) => chosen.includes(operation))
  const isCluster = acl.resource_type === 'cluster'
  const create = async () => {
    const pattern = isCluster ? { pattern_type: 'literal', resource_name: CLUSTER_NAME } : {}
    const common = { ...acl, principal: toPrincipal(acl.principal), host: acl.host.trim(), ...pattern }
    await api('POST', ACLS, { body: { acls: operations.map((operation) => ({ ...common, operation })) } })
    toast(`Created ${formatCount(operations.length, 'ACL')}`)
    props.onCreated()
  }
  const checkbox = (operation: string) => (
    <Checkbox
      key={operation}
      label={operation}
      value={operations.includes(operation)}
      onChange={(isOn) => setChosen(isOn ? [...chosen, operation] : chosen.filter((one) => one !== operation))}
    />
  )
  return (
    <FormDialog
      title="Create ACLs"
      description="A producer needs write on its topic. A consumer needs read on its topic and on its group."
      size="wide"
      submitLabel="Create"
      canSubmit={operations.length > 0}
      onSubmit={create}
      onClose={props.onClose}
    >
      <Columns>
        <TextField
          label="Principal"
          required
          mono
          placeholder="User:alice"
          hint="User:NAME, RestUser:NAME or Group:NAME. User:* is everybody."
          {...field('principal')}
        />
        <TextField label="Host" required mono hint="An IP address, a CIDR block or *." {...field('host')} />
      </Columns>
      <Columns>
        <SelectField
          label="Permission"
          options={['allow', 'deny']}
          hint="A deny wins over every allow."
          {...field('permission')}
        />
        <SelectField label="Resource type" options={RESOURCE_TYPES} {...field('resource_type')} />
      </Columns>
      {!isCluster && (
        <Columns>
          <TextField
            label="Resource name"
            required
            mono
            hint="* as the whole name matches all."
            {...field('resource_name')}
          />
          <SelectField
            label="Match"
            options={[
              { value: 'literal', label: 'The whole name' },
              { value: 'prefixed', label: 'Names that begin with it' },
            ]}
            {...field('pattern_type')}
          />
        </Columns>
      )}
      <fieldset class="field">
        <legend>Operations</legend>
        <Columns>
          {thirdsOf(offered).map((third, index) => (
            <Stack key={index} tight>
              {third.map(checkbox)}
            </Stack>
          ))}
        </Columns>
      </fieldset>
    </FormDialog>
  )
}
