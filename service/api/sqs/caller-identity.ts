// GetCallerIdentity of AWS's Security Token Service (STS), from which tools such as Terraform learn their account.

import { operation } from './operation.ts'

export const getCallerIdentity = operation({
  role: 'read-only',
  input: {},
  handle: async ({ caller: { user, project } }) => ({
    Arn: `arn:aws:iam::${project.id}:user/${user.name}`,
    UserId: user.id,
    Account: project.id,
  }),
})
