// The messages of one topic of an instance, which the URL's parameter `topic` names.

import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { navigate, queryParam } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button, LinkButton } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { SelectField, TextArea, TextField } from '../../ui/fields.tsx'
import { Card, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { MessageBrowser } from '../messages/browser.tsx'
import { type InstanceProps, instanceHref, instanceUrl } from './instance.ts'
import { loadTopics } from './topics.tsx'

type Topics = readonly { readonly name: string; readonly partition: number }[]

export function Messages({ instance }: InstanceProps) {
  const topics = useResource((signal) => loadTopics(instance, {}, signal), [instance.instance_id, instance.status])
  return <Loaded resource={topics}>{(loaded) => <Browser instance={instance} topics={loaded.topics} />}</Loaded>
}

function Browser({ instance, topics }: InstanceProps & { topics: Topics }) {
  const [isSending, setSending] = useState(false)
  const [version, setVersion] = useState(0)
  const wanted = queryParam('topic')
  const topic = wanted === '' ? topics[0] : topics.find(({ name }) => name === wanted)
  if (topic === undefined) {
    const action = <LinkButton href={instanceHref(instance, 'topics')}>Show the topics</LinkButton>
    return (
      <Card>
        <EmptyState
          icon="topic"
          title={wanted === '' ? 'No topics yet' : `There is no topic ${wanted}`}
          action={action}
        />
      </Card>
    )
  }
  const refresh = () => setVersion((old) => old + 1)
  const send = (
    <Button kind="primary" icon="send" onClick={() => setSending(true)}>
      Send message
    </Button>
  )
  return (
    <>
      <Toolbar end={send}>
        <SelectField
          label="Topic"
          options={topics.map(({ name }) => name)}
          value={topic.name}
          onChange={(name) => navigate(instanceHref(instance, 'messages', { topic: name }))}
        />
      </Toolbar>
      <MessageBrowser
        key={topic.name}
        url={instanceUrl(instance, path`/topics/${topic.name}/messages`)}
        name={topic.name}
        hasFormats
        partitionCount={topic.partition}
        version={version}
        actions={<Button icon="refresh" label="Refresh" onClick={refresh} />}
        empty={
          <EmptyState icon="message" title="No messages yet">
            Press Live to see them as they arrive.
          </EmptyState>
        }
      />
      {isSending && (
        <SendText instance={instance} topic={topic.name} onSent={refresh} onClose={() => setSending(false)} />
      )}
    </>
  )
}

/** The instance's route takes text and a key, but no bytes and no headers. */
function SendText({
  instance,
  topic,
  onSent,
  onClose,
}: InstanceProps & { topic: string; onSent(): void; onClose(): void }) {
  const [key, setKey] = useState('')
  const [value, setValue] = useState('')
  const send = async () => {
    const body = { topic, body: value, property_list: key === '' ? [] : [{ name: 'KEY', value: key }] }
    type Sent = { partition: number; message_offset: number }
    const sent = await api<Sent>('POST', instanceUrl(instance, '/messages/action'), { body })
    toast(`Sent to partition ${sent.partition}, offset ${sent.message_offset}`)
    onSent()
  }
  return (
    <FormDialog title={`Send a message to ${topic}`} submitLabel="Send" onSubmit={send} onClose={onClose}>
      <TextArea label="Value" mono value={value} onChange={setValue} />
      <TextField label="Key" mono hint="Optional. It chooses the partition." value={key} onChange={setKey} />
    </FormDialog>
  )
}
