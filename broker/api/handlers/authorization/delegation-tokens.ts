// Guards of the delegation token APIs (KIP-373). Who may renew or expire a token is written in the token itself.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ownerOf, uncreatedToken } from '../../../metadata/delegation-tokens.ts'
import { mayUseTokenApis } from '../security/delegation-tokens.ts'
import type { Guard } from './guard.ts'

type Principal = { readonly principalType: string; readonly principalName: string }

const textOf = ({ principalType, principalName }: Principal): string => `${principalType}:${principalName}`

/** A token for oneself needs no permission. The handler refuses a client that may not use these APIs at all. */
export const createDelegationToken: Guard<'CreateDelegationToken'> = (access, request, next, client) => {
  const owner = ownerOf(request, client.principal)
  return owner === client.principal || !mayUseTokenApis(client) || access.check('createTokens', 'user', owner)
    ? next(request)
    : uncreatedToken(ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED, request, client.principal)
}

/** A description includes the token's password, which a caller does not get only because nothing forbids it. */
export const describeDelegationToken: Guard<'DescribeDelegationToken'> = async (access, request, next, client) => {
  const response = await next(request)
  const tokens = response.tokens.flatMap((token) => {
    const owner = textOf(token)
    const requester = `${token.tokenRequesterPrincipalType}:${token.tokenRequesterPrincipalName}`
    if ([owner, requester, ...token.renewers.map(textOf)].includes(client.principal)) return token
    const rights = [
      access.decide('describe', 'delegationToken', token.tokenId),
      access.decide('describeTokens', 'user', owner),
    ].filter(({ isAllowed }) => isAllowed)
    if (rights.some(({ reason }) => reason === 'ACL' || reason === 'super user')) return token
    return rights.length > 0 ? { ...token, hmac: new Uint8Array(0) } : []
  })
  return { ...response, tokens }
}
