// Certificates that expire, logins that fail, and gaps in the audit log.

import { AUDIT_TOPIC } from '../../../protocol/internal-topics.ts'
import { check, nodeSubject, type Subject } from '../condition.ts'
import { itsBroker, itsNetwork, writesTo } from '../resources.ts'
import { trend, trends } from '../trend.ts'

const MINUTE_MS = 60_000
const EXPIRING_DAYS = 30
const EXPIRING_MS = EXPIRING_DAYS * 86_400_000
const MAX_FAILURES_PER_SECOND = 1

const CERTIFICATE = { section: 'A certificate expires', hasPlainDetail: true }

export const security = check({
  what: 'certificates, logins and the audit log',
  conditions: {
    certificate_expired: {
      ...CERTIFICATE,
      severity: 'critical',
      alerts: ['MilenaCertificateAboutToExpire'],
      title: 'Certificates have expired',
      meaning: 'Clients and nodes cannot connect.',
      remedy: 'Replace their files. No restart is needed.',
      manual: 'guides/security.md#renewal',
      breaks: [itsBroker, itsNetwork],
    },
    certificate_expiring: {
      ...CERTIFICATE,
      severity: 'warning',
      alerts: ['MilenaCertificateExpiresSoon', 'MilenaCertificateAboutToExpire'],
      title: 'Certificates expire soon',
      meaning: `They or their CA have less than ${EXPIRING_DAYS} days left.`,
      remedy: 'Renew them with `milena init DIR --renew` and `milena servers apply DIR`, or replace your own.',
      manual: 'guides/deploy.md#renewing-certificates',
    },
    logins_failing: {
      severity: 'warning',
      alerts: ['MilenaLoginsFailing'],
      title: 'Logins fail',
      meaning: 'More than one login fails each second. Usually a client has an old password, or does not trust the CA.',
      remedy: 'Find it with `milena clients --refused`. Against guessing, block the address or limit its connections.',
      manual: 'guides/security.md#logins',
      afterMs: 15 * MINUTE_MS,
    },
    audit_records_dropped: {
      severity: 'critical',
      alerts: ['MilenaAuditRecordsDropped'],
      title: 'Audit records are dropped',
      meaning: "The node's spool file was full within the last hour, so operations went unaudited.",
      remedy: "Bring the replicas of `__milena_audit` back. The node's log says why it cannot write there.",
      manual: 'guides/data-protection.md#audit-log',
      needs: [writesTo(AUDIT_TOPIC)],
    },
  },
  start({ host: { clock }, nodeId, certificates, logins, audit }) {
    const subject = nodeSubject(nodeId)
    const failureRateOf = trends(clock, 5 * MINUTE_MS)
    const dropRate = trend(clock, 60 * MINUTE_MS)
    // Records can be dropped before the first run.
    dropRate(0)
    function* ofCertificate(atMs: number | null, owner: Subject, part = '') {
      if (atMs === null || atMs - clock.now() >= EXPIRING_MS) return
      const name = atMs <= clock.now() ? 'certificate_expired' : 'certificate_expiring'
      yield { name, subject: owner, part, detail: `valid until ${new Date(atMs).toISOString()}` } as const
    }
    return function* () {
      for (const [part, expiry] of certificates) yield* ofCertificate(expiry(), subject, part)
      for (const [part, { failed }] of logins.counts) {
        if (failureRateOf(part, failed) > MAX_FAILURES_PER_SECOND) yield { name: 'logins_failing', subject, part }
      }
      if (dropRate(audit.droppedTotal) > 0) yield { name: 'audit_records_dropped', subject }
    }
  },
})
