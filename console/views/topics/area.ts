// The routes of topics.

import { api } from '../../core/api.ts'
import type { Area } from '../../core/area.ts'
import { TopicList } from './list.tsx'
import { TopicPage } from './page.tsx'
import { type Topic, topicHref } from './topic.ts'

const needs = 'cluster:read-only'

async function find(search: string, signal: AbortSignal) {
  const query = { search, limit: 5, counts: false, fold_queues: true }
  const { topics } = await api<{ topics: Topic[] }>('GET', '/milena/v1/topics', { query, signal })
  return topics.map(({ name }) => ({ label: name, href: topicHref(name) }))
}

export const topicsArea: Area = {
  routes: [
    { path: '/topics', view: TopicList, needs, nav: { section: 'Messaging', label: 'Topics', icon: 'topic' } },
    { path: '/topics/:name/:tab?', view: TopicPage, needs },
  ],
  jump: [{ kind: 'Topic', icon: 'topic', needs, find }],
}
