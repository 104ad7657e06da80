// Asks the authorizer about one request, and names the ACL that decides it. The question is in the URL.

import { useState } from 'preact/hooks'
import type { AccessDecision } from '../../../service/api/milena/security/acls.ts'
import { api } from '../../core/api.ts'
import { href, queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button, LinkButton } from '../../ui/button.tsx'
import { Form, SelectField, TextField } from '../../ui/fields.tsx'
import { Card, Columns, Page, Row, Stack } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import {
  ACLS,
  type Acl,
  AclSentence,
  AclTabs,
  CLUSTER_NAME,
  operationsOn,
  RESOURCE_TYPES,
  toPrincipal,
} from './acl.tsx'
import { AclForm } from './acl-form.tsx'
import { ACLS_DESCRIPTION } from './acls.tsx'

type Question = Pick<Acl, 'principal' | 'host' | 'operation' | 'resource_type' | 'resource_name'>

export function Decision() {
  const question: Question = {
    principal: queryParam('principal'),
    host: queryParam('host', '127.0.0.1'),
    operation: queryParam('operation', 'read'),
    resource_type: queryParam('resource_type', 'topic'),
    resource_name: queryParam('resource_name'),
  }
  const [askedCount, setAskedCount] = useState(0)
  const key = JSON.stringify(question)
  const ask = (asked: Question) => {
    setQuery(asked)
    setAskedCount(askedCount + 1)
  }
  return (
    <Page title="ACLs" description={ACLS_DESCRIPTION}>
      <AclTabs current="why" />
      <Card
        title="Check a request"
        description="The answer is by the ACLs as they are now. Nothing is run or recorded."
      >
        <QuestionForm question={question} onAsk={ask} />
      </Card>
      <div aria-live="polite">
        {question.principal && question.resource_name && <Verdict key={key + askedCount} question={question} />}
      </div>
    </Page>
  )
}

function QuestionForm({ question, onAsk }: { question: Question; onAsk(question: Question): void }) {
  const [edits, setEdits] = useState<Partial<Question>>({})
  const draft = { ...question, ...edits }
  const operations = operationsOn(draft.resource_type)
  const operation = operations.includes(draft.operation) ? draft.operation : 'describe'
  const isCluster = draft.resource_type === 'cluster'
  const field = (name: keyof Question) => ({
    value: draft[name],
    onChange: (value: string) => setEdits((old) => ({ ...old, [name]: value })),
  })
  const submit = () => {
    const resource_name = isCluster ? CLUSTER_NAME : draft.resource_name
    onAsk({ ...draft, principal: toPrincipal(draft.principal), host: draft.host.trim(), operation, resource_name })
    setEdits({})
  }
  return (
    <Form onSubmit={submit}>
      <Columns>
        <TextField
          label="Principal"
          required
          mono
          placeholder="User:alice"
          hint="Group:NAME checks a member of that group."
          {...field('principal')}
        />
        <TextField label="Client's IP address" required mono {...field('host')} />
      </Columns>
      <Columns>
        <SelectField label="Resource type" options={RESOURCE_TYPES} {...field('resource_type')} />
        {!isCluster && <TextField label="Resource name" required mono {...field('resource_name')} />}
        <SelectField
          label="Operation"
          options={[...new Set([...operations, operation])]}
          {...field('operation')}
          value={operation}
        />
      </Columns>
      <Row>
        <Button type="submit" kind="primary">
          Check
        </Button>
      </Row>
    </Form>
  )
}

function Verdict({ question }: { question: Question }) {
  const answer = useResource(
    (signal) => api<AccessDecision>('GET', `${ACLS}/decision`, { query: question, signal }),
    [],
  )
  const [isCreating, setCreating] = useState(false)
  const actionOf = ({ allowed, reason, acl }: AccessDecision) => {
    if (acl !== null)
      return (
        <LinkButton href={href('/acls', { search: acl.principal, permission: acl.permission })}>
          Show in the list
        </LinkButton>
      )
    const lacksAcl = reason === 'no matching ACL' || reason === 'resource without ACLs'
    return !allowed && lacksAcl && <Button onClick={() => setCreating(true)}>Allow it</Button>
  }
  return (
    <>
      <Loaded resource={answer}>
        {(one) => (
          <Notice
            tone={one.allowed ? 'success' : 'danger'}
            title={one.allowed ? 'Allowed' : 'Refused'}
            action={actionOf(one)}
          >
            {one.acl === null ? (
              one.explanation
            ) : (
              <Stack tight>
                <span>
                  {one.reason === 'unknown groups'
                    ? "The user's groups are unknown, so this ACL applies:"
                    : 'This ACL decides:'}
                </span>
                <AclSentence acl={one.acl} />
              </Stack>
            )}
          </Notice>
        )}
      </Loaded>
      {isCreating && (
        <AclForm initial={{ ...question, host: '*' }} onCreated={answer.reload} onClose={() => setCreating(false)} />
      )}
    </>
  )
}
