// A path may have a project's name in place of its id. Text that has the form of an id is always an id.

export const isProjectId = (text: string): boolean => /^[0-9a-f]{32}$/.test(text)

export const namesProject = (text: string, project: { readonly id: string; readonly name: string } | null): boolean =>
  text === project?.id || (text === project?.name && !isProjectId(text))
