// The page of one topic, with its tabs.

import { useState } from 'preact/hooks'
import type { Tier, TopicDetails } from '../../../service/api/milena/topics/schemas.ts'
import { api } from '../../core/api.ts'
import type { ViewProps } from '../../core/area.ts'
import { formatBytes, formatCount, formatDuration, formatNumber } from '../../core/format.ts'
import { href, navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName } from '../../ui/dialog.tsx'
import { Stat, Stats } from '../../ui/display.tsx'
import { Page, Tabs } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { TopicBackup } from '../backups/topic-backup.tsx'
import { GroupTable } from '../groups/list.tsx'
import { mirrorHref } from '../mirrors/mirror.tsx'
import { QueueLink, TopicBadges } from './badges.tsx'
import { TopicConfigs } from './configs.tsx'
import { TopicMessages, useWriting, type Writing } from './messages.tsx'
import { TopicPartitions } from './partitions.tsx'
import { labelOf } from './queue-resources.tsx'
import { isManaged, topicHref, topicUrl } from './topic.ts'

const TABS = { messages: 'Messages', partitions: 'Partitions', groups: 'Groups', configs: 'Configs' }

export function TopicPage({ params: { name = '', tab = '' } }: ViewProps) {
  const resource = useResource((signal) => api<TopicDetails>('GET', topicUrl(name), { signal }), [], { pollMs: 5000 })
  const [isDeleting, setDeleting] = useState(false)
  const topic = resource.data
  const writing = useWriting(topic, resource.reload)
  const canDelete = topic !== undefined && canInCluster('full') && !isManaged(topic) && !topic.is_protected
  const remove = (
    <Button kind="danger" icon="trash" onClick={() => setDeleting(true)}>
      Delete
    </Button>
  )
  return (
    <Page
      title={labelOf(name, topic?.queue_labels)}
      description={topic?.queue && <span class="mono">{name}</span>}
      crumbs={[{ label: 'Topics', href: href('/topics') }]}
      badges={topic && <TopicBadges topic={topic} />}
      actions={
        <>
          {canDelete && remove}
          {writing.buttons}
        </>
      }
    >
      <Loaded resource={resource}>
        {(loaded) => <Content topic={loaded} tab={tab} writing={writing} onChange={resource.reload} />}
      </Loaded>
      {writing.dialog}
      {isDeleting && topic && <DeleteDialog topic={topic} onClose={() => setDeleting(false)} />}
    </Page>
  )
}

function Content(props: { topic: TopicDetails; tab: string; writing: Writing; onChange(): void }) {
  const { topic, tab, writing, onChange } = props
  const { tier } = topic
  const canRead = canInCluster('user') && !isManaged(topic)
  const tabs = Object.entries(TABS).filter(([id]) => id !== 'messages' || canRead)
  const [current] = tabs.find(([id]) => id === tab) ?? tabs[0]!
  return (
    <>
      <Purpose topic={topic} />
      {topic.mirror && (
        <Notice>
          The mirror <a href={mirrorHref(topic.mirror)}>{topic.mirror}</a> fills this topic, which takes no writes until
          it is promoted.
        </Notice>
      )}
      {tier?.error && (
        <Notice tone="warning" title="Uploads to the bucket fail">
          {tier.error}
        </Notice>
      )}
      <Stats>
        <Stat label="Offsets" value={formatNumber(topic.messages)} hint="at most this many messages" />
        <Stat label={tier ? 'On disk' : 'Size'} value={formatBytes(topic.size)} />
        {tier && <TierStats tier={tier} />}
        <Stat label="Partitions" value={formatNumber(topic.partition_count)} />
        <Stat label="Replicas" value={topic.replication_factor} />
      </Stats>
      <Tabs
        label="Parts of the topic"
        tabs={tabs.map(([id, label]) => ({ label, href: topicHref(topic.name, id), isCurrent: id === current }))}
      />
      {current === 'messages' && <TopicMessages topic={topic} writing={writing} />}
      {current === 'partitions' && <TopicPartitions topic={topic} canRead={canRead} onChange={onChange} />}
      {current === 'groups' && <GroupTable topic={topic.name} />}
      {current === 'configs' && <TopicConfigs topic={topic} onChange={onChange} />}
    </>
  )
}

function TierStats({ tier }: { tier: Tier }) {
  const pending = tier.pending_size ? `${formatBytes(tier.pending_size)} in closed segments` : undefined
  return (
    <>
      <Stat label="In bucket" value={formatBytes(tier.bucket_size)} />
      <Stat label="Upload lag" value={formatDuration(tier.upload_lag_ms)} hint={pending} />
    </>
  )
}

function Purpose({ topic }: { topic: TopicDetails }) {
  const { kind, queue, related_topic: related } = topic
  if (topic.is_protected) {
    return (
      <Notice>
        The registry keeps all <a href={href('/schemas')}>schemas</a> in this topic. Change them there.
      </Notice>
    )
  }
  if (queue !== null) {
    return (
      <Notice>
        This topic belongs to the queue <QueueLink queue={queue} />. Read, send and delete there.
      </Notice>
    )
  }
  if (kind === 'internal') {
    return <Notice>The brokers keep their own state in this topic. It cannot be read or changed here.</Notice>
  }
  if (related === null) return null
  const link = <a href={topicHref(related)}>{related}</a>
  if (kind === 'view') return <Notice>The broker fills this view with the matching messages of {link}.</Notice>
  return <Notice>Delayed messages wait here until they are due in {link}. Released ones stay for a while.</Notice>
}

function DeleteDialog({ topic, onClose }: { topic: TopicDetails; onClose(): void }) {
  const { name, messages, delay_enabled: hasDelay } = topic
  const remove = async () => {
    await api('DELETE', topicUrl(name))
    toast(`Deleted the topic ${name}`)
    navigate(href('/topics'), { replace: true })
  }
  return (
    <ConfirmByName
      title="Delete the topic"
      name={name}
      confirmLabel="Delete topic"
      onConfirm={remove}
      onClose={onClose}
    >
      <p>
        This deletes {messages === null ? 'all its messages' : `up to ${formatCount(messages, 'message')}`}
        {hasDelay && ', the delayed ones that still wait,'} and the offsets that groups have in the topic. It cannot be
        undone.
      </p>
      {canInCluster('admin') && <TopicBackup name={name} />}
    </ConfirmByName>
  )
}
