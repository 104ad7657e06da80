// An instance as the routes return it.

import { type Static, Type } from 'typebox'
import { Tags } from './tags.ts'

const Label = Type.Optional(Type.String({ description: 'Stored and returned; it has no effect' }))

export const ShownInstance = Type.Object({
  instance_id: Type.String(),
  name: Type.String(),
  description: Type.String(),
  status: Type.String(),
  status_reason: Type.Optional(Type.String({ description: 'With the status CREATEFAILED or ERROR' })),
  created_at: Type.String(),
  connect_address: Type.String({ description: 'Hosts, separated by commas, that have a broker at `port`' }),
  port: Type.Integer(),
  kafka_private_connect_address: Type.String({ description: 'HOST:PORT of each broker, for bootstrap.servers' }),
  rest_connect_address: Type.String(),
  product_id: Type.String(),
  specification: Type.String({ description: 'The bandwidth, as 100MB' }),
  partition_num: Type.String(),
  total_storage_space: Type.Integer(),
  used_storage_space: Type.Optional(Type.Integer({ description: 'GB; absent while a broker does not respond' })),
  used_storage_bytes: Type.Optional(Type.Integer()),
  broker_num: Type.Integer({ description: 'As ordered' }),
  node_num: Type.Integer({ description: 'The brokers that exist' }),
  max_replication: Type.Integer({ description: 'At which the replication factors of topics are capped' }),
  available_zones: Type.Array(Type.String()),
  retention_policy: Type.Unsafe<'produce_reject' | 'time_base'>(Type.String()),
  enable_auto_topic: Type.Boolean(),
  ssl_enable: Type.Boolean(),
  kafka_security_protocol: Type.String(),
  sasl_enabled_mechanisms: Type.Array(Type.String()),
  access_user: Type.String(),
  disk_encrypted: Type.Boolean(),
  disk_encrypted_key: Type.String(),
  tags: Tags,
  engine_version: Label,
  vpc_id: Label,
  subnet_id: Label,
  security_group_id: Label,
  storage_spec_code: Label,
  maintain_begin: Label,
  maintain_end: Label,
})

export type Instance = Static<typeof ShownInstance>
