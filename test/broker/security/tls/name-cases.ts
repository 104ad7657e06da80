// Names in a certificate, a host, and whether they match.

/** The certificate's common name is `common.test`. */
export const NAME_CASES: readonly [names: string[], host: string, matches: boolean][] = [
  [['*.mq-headless'], 'mq-0.mq-headless', true],
  [['*.MQ-headless'], 'mq-0.mq-HEADLESS', true],
  [['*.mq-headless'], 'mq-headless', false],
  [['*.mq-headless'], 'a.mq-0.mq-headless', false],
  [['*.mq-headless'], 'mq-0.other', false],
  [['mq-*.svc'], 'mq-0.svc', true],
  [['mq-*.svc'], 'db-0.svc', false],
  [['*-mq-*.svc'], 'a-mq-0.svc', true],
  [['a*a.svc'], 'a.svc', false],
  [['*.mq-headless'], 'mq_0.mq-headless', false],
  [['x*.svc'], 'xn--bcher-kva.svc', false],
  [['*.svc'], 'xn--bcher-kva.svc', true],
  [['*'], 'mq', false],
  [['mq*'], 'mq-0', false],
  [['mq.*'], 'mq.svc', false],
  [['*.0.0.1'], '127.0.0.1', false],
  [['127.0.0.1'], '127.0.0.1', true],
  [['127.0.0.1'], '127.0.0.2', false],
  [[], 'common.test', true],
  [['127.0.0.1'], 'common.test', true],
  [['other.test'], 'common.test', false],
]

/** These match in Milena and in Java 17. Java 25 allows a wildcard only in the first label. */
export const INNER_WILDCARD_CASES: readonly [names: string[], host: string][] = [
  [['*.*.svc'], 'mq-0.mq.svc'],
  [['mq.*.svc'], 'mq.prod.svc'],
]
