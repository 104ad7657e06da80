// Finds the source's SCRAM users that cannot log in here. Kafka's protocol does not give out their secrets.

import { listScramUsers, type ScramUser } from '../../../client/admin/scram.ts'
import { asClientError, ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { MirrorFinding } from '../../../protocol/mirrors.ts'
import { findingAbout } from '../problems.ts'

const SUBJECT = 'SCRAM users'

export type SourceUsers = readonly ScramUser[] | ClientError

export const readUsers = (source: KafkaClient): Promise<SourceUsers> => listScramUsers(source).catch(asClientError)

const loginsOf = ({ name, credentials }: ScramUser) => credentials.map(({ mechanism }) => `${name} (${mechanism})`)

export async function missingUsers(local: KafkaClient, atSource: SourceUsers): Promise<MirrorFinding[]> {
  if (atSource instanceof ClientError) {
    return findingAbout('note', SUBJECT, 'they are never copied, and the source does not list them', [atSource.message])
  }
  const here = new Set((await listScramUsers(local)).flatMap(loginsOf))
  const missing = atSource.flatMap(loginsOf).filter((login) => !here.has(login))
  return findingAbout('warning', SUBJECT, 'passwords cannot be copied, so create these users here', missing)
}
