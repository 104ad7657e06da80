// The projects, which keep the queues and instances of different teams apart.

import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { href, navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { refreshSession } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, SearchBox } from '../../ui/fields.tsx'
import { Page, Toolbar } from '../../ui/layout.tsx'
import { Menu } from '../../ui/menu.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Described, DescriptionField, EnabledBadge, isValidName, loadProjects, NameField } from './identity.tsx'

export function Projects() {
  const list = useList({ sort: 'name' })
  const projects = useResource(loadProjects, [])
  const [edited, setEdited] = useState<Described | 'new' | null>(null)
  const [deleted, setDeleted] = useState<Described | null>(null)
  const changed = async (text: string) => {
    toast(text)
    projects.reload()
    await refreshSession()
  }
  const remove = async ({ id, name }: Described) => {
    await api('DELETE', path`/v3/projects/${id}`)
    await changed(`Deleted the project ${name}`)
  }
  const menu = (project: Described) => (
    <Menu
      label={`Actions for ${project.name}`}
      items={[
        { label: 'Edit', icon: 'edit', onSelect: () => setEdited(project) },
        { label: 'Audit trail', icon: 'audit', onSelect: () => navigate(href('/audit', { project_id: project.id })) },
        { label: 'Delete', icon: 'trash', danger: true, onSelect: () => setDeleted(project) },
      ]}
    />
  )
  return (
    <Page
      title="Projects"
      description="A project keeps a team's queues apart from those of others. Give roles in it on a user's page."
      actions={
        <Button kind="primary" icon="plus" onClick={() => setEdited('new')}>
          Create project
        </Button>
      }
    >
      <Toolbar>
        <SearchBox label="Search projects" value={list.search} onChange={list.setSearch} />
      </Toolbar>
      <Loaded resource={projects}>
        {(all) => (
          <Table
            label="Projects"
            {...pageLocally(all, list, ({ name }) => name, { name: ({ name }) => name })}
            rowKey={({ id }) => id}
            empty={
              <EmptyState icon="project" title="No projects">
                Every queue belongs to a project, so create one first.
              </EmptyState>
            }
            columns={[
              { title: 'Name', sort: 'name', cell: ({ name }) => <span class="strong">{name}</span> },
              { title: 'Description', kind: 'fill', cell: ({ description }) => description },
              { title: 'Id', cell: ({ id }) => <span class="mono nowrap">{id}</span> },
              { title: 'State', kind: 'narrow', cell: ({ enabled }) => <EnabledBadge enabled={enabled} /> },
              { title: 'Actions', kind: 'actions', cell: menu },
            ]}
          />
        )}
      </Loaded>
      {edited && (
        <ProjectForm project={edited === 'new' ? null : edited} onSaved={changed} onClose={() => setEdited(null)} />
      )}
      {deleted && (
        <ConfirmByName
          title="Delete the project"
          name={deleted.name}
          confirmLabel="Delete project"
          onConfirm={() => remove(deleted)}
          onClose={() => setDeleted(null)}
        >
          <p>All roles in it end. Only an empty project can be deleted.</p>
        </ConfirmByName>
      )}
    </Page>
  )
}

function ProjectForm(props: { project: Described | null; onSaved(text: string): Promise<void>; onClose(): void }) {
  const { project, onSaved, onClose } = props
  const [name, setName] = useState(project?.name ?? '')
  const [description, setDescription] = useState(project?.description ?? '')
  const [enabled, setEnabled] = useState(project?.enabled ?? true)
  const save = async () => {
    const body = { project: { name, description, enabled } }
    await (project ? api('PATCH', path`/v3/projects/${project.id}`, { body }) : api('POST', '/v3/projects', { body }))
    await onSaved(`${project ? 'Saved' : 'Created'} the project ${name}`)
  }
  return (
    <FormDialog
      title={project ? `Edit ${name}` : 'Create a project'}
      submitLabel={project ? 'Save' : 'Create project'}
      canSubmit={isValidName(name)}
      onSubmit={save}
      onClose={onClose}
    >
      {!project && <NameField value={name} onChange={setName} />}
      <DescriptionField value={description} onChange={setDescription} />
      {project && (
        <Checkbox label="Enabled" hint="Nobody can use a disabled project." value={enabled} onChange={setEnabled} />
      )}
    </FormDialog>
  )
}
