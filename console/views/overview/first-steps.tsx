// What to do first in a cluster without topics and queues.

import { href } from '../../core/location.ts'
import { canInCluster, canInProject } from '../../core/session.ts'
import { LinkButton } from '../../ui/button.tsx'
import { CodeBlock } from '../../ui/display.tsx'
import { Card, Columns } from '../../ui/layout.tsx'
import { EmptyState } from '../../ui/states.tsx'
import { EmptyOrHidden } from '../security/hidden-by-acls.tsx'

export function FirstQueue() {
  const create = canInProject('full') && (
    <LinkButton kind="primary" icon="plus" href={href('/queues', { create: 1 })}>
      Create a queue
    </LinkButton>
  )
  return (
    <Card>
      <EmptyState icon="queue" title={create ? 'Start with a queue' : 'No queues yet'} action={create}>
        A queue hands each message to one worker, with retries, delays and dead letters. Use it over HTTP or with Kafka
        clients.
      </EmptyState>
    </Card>
  )
}

export function FirstSteps({ bootstrap }: { bootstrap: string | undefined }) {
  const create = canInCluster('full') && (
    <LinkButton icon="plus" href={href('/topics', { create: 1 })}>
      Create a topic
    </LinkButton>
  )
  return (
    <>
      <Columns>
        <FirstQueue />
        <Card>
          <EmptyOrHidden
            noun="topics"
            icon="topic"
            title={create ? 'Or with a topic' : 'No topics yet'}
            action={create}
          >
            A topic is an ordered log that any number of consumer groups read at their own pace, with any Kafka client.
          </EmptyOrHidden>
        </Card>
      </Columns>
      {bootstrap && (
        <Card
          title="Connect a Kafka client"
          description="Throughput and lag appear here once there is a topic or a queue."
        >
          <CodeBlock label="the setting" text={`bootstrap.servers=${bootstrap}`} />
        </Card>
      )}
    </>
  )
}
