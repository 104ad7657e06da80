// The dialogs that create, throttle, promote and delete a mirror.

import { useState } from 'preact/hooks'
import type { CheckResult, MirrorDetails } from '../../../service/api/milena/mirrors/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatCount } from '../../core/format.ts'
import { href, navigate } from '../../core/location.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Facts } from '../../ui/display.tsx'
import { Checkbox, TextArea, TextField } from '../../ui/fields.tsx'
import { Columns, Row } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { Findings, MIRRORS, mirrorHref, mirrorUrl } from './mirror.tsx'

interface Props {
  mirror: MirrorDetails
  onClose(): void
}

const MIB = 1024 * 1024
const THROTTLE = { label: 'Throttle in MiB/s', type: 'number', min: 0, step: 'any', placeholder: 'No limit' } as const
const TOPICS = { label: 'Topics', mono: true, placeholder: 'All', hint: 'With commas; * stands for any text.' }
const FORCE = 'Records that have not arrived stay behind, and open transactions are aborted.'

const listOf = (text: string): string[] => text.match(/[^\s,]+/g) ?? []
const rateOf = (text: string): number | null => (text === '' ? null : Math.round(Number(text) * MIB))

/** The first step checks the source, and the second shows the result and creates the mirror. */
export function CreateDialog({ onClose }: Pick<Props, 'onClose'>) {
  const [form, setForm] = useState({ name: '', source: '', login: '', topics: '', exclude: '', throttle: '' })
  const [copiesAcls, setCopiesAcls] = useState(false)
  const [check, setCheck] = useState<CheckResult | null>(null)
  const field = (key: keyof typeof form) => ({
    value: form[key],
    onChange: (text: string) => setForm((old) => ({ ...old, [key]: text })),
  })
  const submit = async () => {
    const lists = { source: listOf(form.source), topics: listOf(form.topics), exclude: listOf(form.exclude) }
    const body = { ...lists, source_config: form.login, copies_acls: copiesAcls, throttle: rateOf(form.throttle) }
    if (check === null) {
      setCheck(await api<CheckResult>('POST', '/milena/v1/mirror-checks', { body }))
      return 'keep-open'
    }
    await api('POST', MIRRORS, { body: { ...body, name: form.name.trim() } })
    return navigate(mirrorHref(form.name.trim()))
  }
  const loginHint = 'The text of a client.properties, with certificates as PEM text. It is never shown again.'
  return (
    <FormDialog title="Create a mirror" submitLabel={check ? 'Create' : 'Check'} onSubmit={submit} onClose={onClose}>
      {check ? (
        <>
          <Facts
            facts={[
              ['Source cluster', check.source_cluster_id],
              [
                'To copy',
                `${formatCount(check.topics.length, 'topic')}, ${formatCount(check.partition_count, 'partition')}`,
              ],
              ['Size', formatBytes(check.size)],
            ]}
          />
          <Findings findings={check.findings} />
          <Row>
            <Button icon="left" onClick={() => setCheck(null)}>
              Back
            </Button>
          </Row>
        </>
      ) : (
        <>
          <TextField label="Name" mono required maxLength={64} {...field('name')} />
          <TextField label="Source" mono required placeholder="HOST:PORT" {...field('source')} />
          <TextArea label="Login" mono rows={4} hint={loginHint} {...field('login')} />
          <Columns>
            <TextField {...TOPICS} {...field('topics')} />
            <TextField label="Leave out" mono {...field('exclude')} />
          </Columns>
          <TextField {...THROTTLE} {...field('throttle')} />
          <Checkbox label="Copy ACLs" value={copiesAcls} onChange={setCopiesAcls} />
        </>
      )}
    </FormDialog>
  )
}

export function ThrottleDialog({ mirror: { name, settings }, onClose }: Props) {
  const [rate, setRate] = useState(settings.throttle === null ? '' : String(settings.throttle / MIB))
  const save = () => api('PATCH', mirrorUrl(name), { body: { throttle: rateOf(rate) } })
  return (
    <FormDialog title="Change the throttle" submitLabel="Save" onSubmit={save} onClose={onClose}>
      <TextField {...THROTTLE} value={rate} onChange={setRate} />
    </FormDialog>
  )
}

export function PromoteDialog({ mirror: { name }, onClose }: Props) {
  const [topics, setTopics] = useState('')
  const [force, setForce] = useState(false)
  const body = { topics: topics === '' ? undefined : listOf(topics), force }
  const promote = () => api('POST', `${mirrorUrl(name)}/promotion`, { body })
  return (
    <ConfirmByName title="Promote the mirror" name={name} confirmLabel="Promote" onConfirm={promote} onClose={onClose}>
      <p>Stop the clients at the source first. Once all has arrived, the copying ends and the topics take writes.</p>
      <TextField {...TOPICS} value={topics} onChange={setTopics} />
      <Checkbox label="By force, without the source" hint={FORCE} value={force} onChange={setForce} />
    </ConfirmByName>
  )
}

export function DeleteDialog({ mirror: { name, topics }, onClose }: Props) {
  const count = topics.filter(({ state }) => state !== 'promoted').length
  const remove = async () => {
    await api('DELETE', mirrorUrl(name))
    navigate(href('/mirrors'), { replace: true })
  }
  return (
    <ConfirmByName title="Delete the mirror" name={name} confirmLabel="Delete" onConfirm={remove} onClose={onClose}>
      <p>Its topics stay. The source is no longer watched for late records.</p>
      {count > 0 && (
        <Notice tone="warning" title={`${formatCount(count, 'topic')} will be promoted by force`}>
          {FORCE}
        </Notice>
      )}
    </ConfirmByName>
  )
}
