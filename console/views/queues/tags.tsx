// The tags by which a project sorts its queues.

import { useState } from 'preact/hooks'
import type { Tag } from '../../../service/api/dms/queues/tags.ts'
import { api, inProject } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Card } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { POLL_MS, type Queue } from './queue.ts'

export function Tags({ queue }: { queue: Queue }) {
  const url = inProject(path`/queue/${queue.id}/tags`)
  const tags = useResource((signal) => api<{ tags: Tag[] }>('GET', url, { signal }), [url], { pollMs: POLL_MS })
  const [draft, setDraft] = useState<Tag | null>(null)
  const [removing, setRemoving] = useState<Tag | null>(null)
  const replaced = tags.data?.tags.find(({ key }) => key === draft?.key)
  const canChange = canInProject('full')
  const change = async (action: 'create' | 'delete', tag: Tag) => {
    await api('POST', `${url}/action`, { body: { action, tags: [tag] } })
    tags.reload()
  }
  const add = canChange && (
    <Button icon="plus" onClick={() => setDraft({ key: '', value: '' })}>
      Add tag
    </Button>
  )
  const remove = (tag: Tag) => (
    <Button kind="ghost" small icon="trash" label={`Remove the tag ${tag.key}`} onClick={() => setRemoving(tag)} />
  )
  return (
    <Card title="Tags" description="For sorting queues. They have no effect on messages." actions={add} flush>
      <Loaded resource={tags}>
        {(data) => (
          <Table
            label="Tags"
            rows={data.tags}
            rowKey={(tag) => tag.key}
            empty={<EmptyState icon="filter" title="No tags" />}
            columns={[
              { title: 'Key', cell: (tag) => tag.key },
              { title: 'Value', cell: (tag) => tag.value },
              canChange && { title: 'Actions', kind: 'actions', cell: remove },
            ]}
          />
        )}
      </Loaded>
      {removing && (
        <FormDialog
          title={`Remove the tag ${removing.key}`}
          submitLabel="Remove"
          danger
          onSubmit={() => change('delete', removing)}
          onClose={() => setRemoving(null)}
        >
          <p>Its value is “{removing.value}”.</p>
        </FormDialog>
      )}
      {draft && (
        <FormDialog
          title="Add a tag"
          submitLabel={replaced ? 'Replace' : 'Add'}
          onSubmit={() => change('create', draft)}
          onClose={() => setDraft(null)}
        >
          <TextField
            label="Key"
            required
            maxLength={36}
            hint={
              replaced ? `This key exists, with the value “${replaced.value ?? ''}”.` : 'Without = * < > \\ , | and /'
            }
            value={draft.key}
            onChange={(key) => setDraft({ ...draft, key })}
          />
          <TextField
            label="Value"
            maxLength={43}
            value={draft.value ?? ''}
            onChange={(value) => setDraft({ ...draft, value })}
          />
        </FormDialog>
      )}
    </Card>
  )
}
