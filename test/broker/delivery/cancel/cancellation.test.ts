import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { MovingCluster, TOPIC } from '../delay/moving-cluster.ts'

t.test("a leader neither cancels nor lists before it has applied the caller's metadata", async (t) => {
  const cluster = await MovingCluster.start([1], { 'milena.cancel.enable': 'true' })
  const { cancellation, metadata } = cluster.nodes.services(1)
  const topic = metadata.image.topics.byName(TOPIC)!
  const choice = { groupIds: [], ids: ['id'], includesEnded: false }
  const errorCodeOf = (listed: unknown) => (typeof listed === 'number' ? listed : ErrorCode.NONE)
  const ask = async () => [
    (await cluster.nodes.simulation.complete(cancellation.cancel(topic, 0, choice))).errorCode,
    await cluster.nodes.simulation.complete(cancellation.list(topic, 0).then(errorCodeOf)),
  ]
  t.strictSame(await ask(), [ErrorCode.NONE, ErrorCode.NONE])
  cluster.onCall = ({ body, send }) => {
    if ('metadataOffset' in body) body.metadataOffset += 1_000_000
    return send()
  }
  t.strictSame(await ask(), [ErrorCode.REQUEST_TIMED_OUT, ErrorCode.REQUEST_TIMED_OUT])
})
