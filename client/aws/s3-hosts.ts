// What the host name of an S3 endpoint says about the bucket and the region.

/** These services have retired addresses with the bucket in the path, or are about to. */
const DOMAIN = /\.((?:vpce\.)?amazonaws\.com(?:\.cn)?|otc\.t-systems\.com|myhuaweicloud\.(?:com|eu)|aliyuncs\.com)$/
/** What precedes DOMAIN. It must not match the names that customers get there for their own servers. */
const ENDPOINT = /^(?:(.+)\.)?((?:s3|obs|oss)(?:-[a-z0-9-]+)?(?:\.dualstack)?(?:\.[a-z]{2}-[a-z0-9-]+)?)$/
/** In bucket.vpce-1a2b.s3.eu-west-1.vpce.amazonaws.com, `bucket` is a fixed word. */
const VPC_LABELS = /(^|\.)((bucket|accesspoint)\.)?vpce-[^.]+$/
/** As in s3.eu-west-1, s3-fips.dualstack.us-gov-west-1 and obs.eu-de. */
const REGION = /^(?:s3(?:-accesspoint)?(?:-fips)?(?:\.dualstack)?|obs)[.-]([a-z]{2}-[a-z0-9-]+)\./

export interface S3HostName {
  /** The service prefers the bucket in the host name. */
  readonly isVirtual: boolean
  /** Empty unless the host name is known to contain one. */
  readonly bucket: string
  readonly region: string | undefined
  /** Equal for the endpoints that may redirect to each other, which serve one bucket of one provider. */
  readonly family: string
}

export function parseS3Host(hostname: string): S3HostName {
  const domain = DOMAIN.exec(hostname)?.[1]
  const isVirtual = domain !== undefined
  const [, labels = '', service] = (isVirtual && ENDPOINT.exec(hostname.replace(DOMAIN, ''))) || []
  if (service === undefined) return { isVirtual, bucket: '', region: REGION.exec(hostname)?.[1], family: hostname }
  return {
    isVirtual,
    bucket: domain?.startsWith('vpce.') ? labels.replace(VPC_LABELS, '') : labels,
    region: REGION.exec(`${service}.`)?.[1],
    family: [labels, service.includes('-fips'), domain].join(' '),
  }
}

/** Where a request may be sent again with its credentials: the same resource at a related endpoint. Otherwise null. */
export function redirectTarget(from: URL, location: string | undefined): URL | null {
  const to = URL.parse(location ?? '')
  if (to === null || to.protocol !== from.protocol || to.port !== from.port || to.pathname !== from.pathname)
    return null
  if (parseS3Host(to.hostname).family !== parseS3Host(from.hostname).family) return null
  return new URL(to.origin + from.pathname + from.search)
}
