// Brings etcd's members to those of the plan, without ever taking its quorum away.
//
// A running member is stopped or removed only while the others are a majority. A new one joins as a learner, which has
// no vote until it has caught up. One that has lost its data gets a new identity, because it has forgotten its votes.

import { CommandFailure, ExitCode } from '../failure.ts'
import { etcdMembers, folderOf, type PlannedNode } from '../init/plan.ts'
import { addressOf, etcdStores } from '../init/settings.ts'
import type { EtcdMember } from '../kubernetes/etcd-membership.ts'
import { jsonOf, send } from '../kubernetes/https.ts'
import { type Job, reasonOf } from './job.ts'
import { awaitStart, restart } from './restarts.ts'
import type { Service } from './service.ts'

interface Member extends EtcdMember {
  readonly clientURLs?: readonly string[]
  readonly isLearner?: boolean
}

/** The members as a healthy one knows them, and its URL. */
interface View {
  readonly url: string
  readonly members: readonly Member[]
}

/** Methods reject with CommandFailure. */
export class Etcd {
  readonly #job: Job

  constructor(job: Job) {
    this.#job = job
  }

  /** Whether it has a quorum, and every member has served. */
  async isFounded(): Promise<boolean> {
    const view = await this.#view().catch(reasonOf)
    return typeof view !== 'string' && view.members.every(({ clientURLs }) => clientURLs !== undefined)
  }

  /** Only for an etcd that holds no metadata. */
  async found(services: readonly Service[]): Promise<void> {
    for (const service of services.filter((one) => !one.isRunning || !one.hasData || one.needsRestart)) {
      await restart(this.#job, service)
    }
    for (const service of services) await this.#awaitHealth(service)
  }

  /** `lostId` is the node of which the operator has said that its data is gone. */
  async update(services: readonly Service[], lostId?: number): Promise<void> {
    // The quorum may need those that are stopped.
    for (const service of services.filter(({ hasData, isRunning }) => hasData && !isRunning)) {
      await restart(this.#job, service)
    }
    const { members } = await this.#awaitView()
    for (const service of services.filter(({ hasData }) => hasData)) {
      const member = this.#find(members, service.node)
      if (member === undefined) {
        const hint = 'Stop it, move its data directory away, and run the command again.'
        throw new CommandFailure(`${service} has the data of a member that etcd has removed`, ExitCode.FAILED, hint)
      }
      if (!member.peerURLs.includes(this.#url(service.node, 'etcdPeers'))) await this.#move(service)
      if (member.isLearner) await this.#promote(service)
    }
    for (const service of services.filter(({ hasData }) => !hasData)) await this.#join(service, lostId)
    // The others cannot restart before one that fails is well again.
    const faults = await Promise.all(services.map(({ node }) => this.#faultOf(this.#url(node, 'etcdClients'))))
    for (const service of new Set([...services.filter((_, at) => faults[at] !== null), ...services])) {
      if (service.needsRestart) await this.#restart(service)
      await this.#awaitHealth(service)
    }
  }

  /** Stops `service` first, so that it hands over its leadership. */
  async remove(node: PlannedNode, service?: Service): Promise<void> {
    await this.#change(`etcd has removed ${folderOf('etcd', node)}`, node, async (view, member) => {
      if (member !== undefined) await this.#checkSpare(view, member)
      await service?.disable()
      if (member !== undefined) await this.#call(view.url, 'cluster/member/remove', { ID: member.ID })
    })
  }

  /** Writes the members into the plan. A member can join only if its settings list exactly those. */
  async notePeers(): Promise<void> {
    const { directory } = this.#job
    const peers = (await this.#awaitView()).members.flatMap((member) => {
      const node = etcdMembers(directory.plan).find((one) => this.#find([member], one))
      return member.peerURLs.map((url) => `${node ? folderOf('etcd', node) : member.name || member.ID}=${url}`)
    })
    directory.plan = { ...directory.plan, etcdPeers: peers.sort().join() }
    await directory.save()
  }

  async #join(service: Service, lostId: number | undefined): Promise<void> {
    const { node } = service
    const peerUrl = this.#url(node, 'etcdPeers')
    const old = this.#find((await this.#awaitView()).members, node)
    // A member that an interrupted command has started may have joined since the server was read.
    if (old?.name && (await service.inspect()).hasData) return await this.#promote(service)
    if (old?.name && old.peerURLs.includes(peerUrl) && node.id !== lostId) {
      const hint = `Mount its disk. If that is lost, run: milena servers replace ${this.#job.directory.root} ${node.id}`
      throw new CommandFailure(`${service} has no data`, ExitCode.FAILED, hint)
    }
    this.#job.note(`Adding ${service} to etcd.`)
    if (old?.name) await this.remove(node, service)
    await this.#change(`etcd has added ${service}`, node, async ({ url, members }, member) => {
      if (member !== undefined) return
      await this.#removeLeavingIfDown({ url, members })
      // etcd has room for one learner, which an attempt on another machine may have left.
      const unstarted = members.find(({ isLearner, name }) => isLearner && !name)
      if (unstarted !== undefined) await this.#call(url, 'cluster/member/remove', { ID: unstarted.ID })
      await this.#call(url, 'cluster/member/add', { peerURLs: [peerUrl], isLearner: true })
    })
    await this.notePeers()
    await restart(this.#job, service)
    await this.#promote(service)
  }

  /** etcd adds no member while another is down, so a dead member has to leave before its successor joins. */
  async #removeLeavingIfDown(view: View): Promise<void> {
    const { leaving } = this.#job.directory.plan
    if (leaving === undefined) return
    const member = this.#find(view.members, leaving)
    if (member === undefined || (await this.#faultOf(this.#url(leaving, 'etcdClients'))) === null) return
    await this.#checkSpare(view, member)
    await this.#call(view.url, 'cluster/member/remove', { ID: member.ID })
  }

  async #promote(service: Service): Promise<void> {
    const promote = async ({ url }: View, member?: Member) => {
      if (member?.isLearner) await this.#call(url, 'cluster/member/promote', { ID: member.ID })
    }
    await this.#change(`${service} has caught up`, service.node, promote, service)
  }

  async #move(service: Service): Promise<void> {
    const peerURLs = [this.#url(service.node, 'etcdPeers')]
    await this.#change(`etcd has the address of ${service}`, service.node, async (view, member) => {
      await this.#checkSpare(view, member)
      await this.#call(view.url, 'cluster/member/update', { ID: member?.ID, peerURLs })
    })
    if (this.#job.directory.plan.etcdPeers !== undefined) await this.notePeers()
    if (service.needsRestart) await this.#restart(service)
  }

  async #restart(service: Service): Promise<void> {
    await this.#change(`${service} can stop`, service.node, (view, member) => this.#checkSpare(view, member))
    await restart(this.#job, service)
  }

  /** Every attempt looks at the members again, because one that has failed may still have taken effect. */
  #change(goal: string, node: PlannedNode, act: (view: View, member?: Member) => Promise<void>, watched?: Service) {
    const attempt = async () => {
      const view = await this.#view()
      await act(view, this.#find(view.members, node))
      return null
    }
    return this.#job.until(goal, attempt, watched && [watched])
  }

  async #checkSpare({ members }: View, spared: Member | undefined): Promise<void> {
    const voters = members.filter(({ isLearner }) => !isLearner)
    const others = voters.filter((member) => member !== spared)
    const faultOf = ({ clientURLs: [url] = [] }: Member) => (url ? this.#faultOf(url) : 'a member has never started')
    const faults = (await Promise.all(others.map(faultOf))).filter((fault) => fault !== null)
    if (others.length - faults.length > voters.length / 2) return
    throw new CommandFailure(['etcd would have no quorum without it', ...faults].join('; '))
  }

  #awaitHealth(service: Service): Promise<void> {
    const url = this.#url(service.node, 'etcdClients')
    return awaitStart(this.#job, service, `${service} serves`, () => this.#faultOf(url))
  }

  async #awaitView(): Promise<View> {
    let view: View | undefined
    await this.#job.until('etcd has a quorum', async () => {
      const found = await this.#view().catch(reasonOf)
      if (typeof found === 'string') return `${found}. To apply corrected settings, run systemctl stop etcd there first`
      view = found
      return null
    })
    return view!
  }

  #view(): Promise<View> {
    const { plan } = this.#job.directory
    const nodes = etcdMembers(plan).concat(plan.leaving?.hasEtcd ? plan.leaving : [])
    const views = nodes.map(async (node) => {
      const url = this.#url(node, 'etcdClients')
      await this.#read(url)
      return { url, members: (await this.#call<View>(url, 'cluster/member/list', {})).members }
    })
    return Promise.any(views).catch(({ errors }: AggregateError) => {
      throw new CommandFailure(errors.map(reasonOf).join('; '), ExitCode.UNREACHABLE)
    })
  }

  /** Succeeds only on a member that is up to date with a quorum. Unlike /health, it does so on a full database too. */
  #read(url: string): Promise<unknown> {
    return this.#call(url, 'kv/range', { key: btoa('health') })
  }

  #faultOf(url: string): Promise<string | null> {
    return this.#read(url).then(() => null, reasonOf)
  }

  async #call<Body>(url: string, path: string, body: object): Promise<Body> {
    const { plan, files } = this.#job.directory
    const read = (name: string) => files.read(`${folderOf('node', plan.nodes[0]!)}/${name}`) ?? ''
    const { own, trusted } = etcdStores(plan)
    return jsonOf(url, await send(`${url}/v3/${path}`, { cert: read(own), key: read(own), ca: read(trusted) }, body))
  }

  #find(members: readonly Member[], node: PlannedNode): Member | undefined {
    const url = this.#url(node, 'etcdPeers')
    return members.find(({ name, peerURLs }) => (name ? name === folderOf('etcd', node) : peerURLs.includes(url)))
  }

  #url(node: PlannedNode, port: 'etcdClients' | 'etcdPeers'): string {
    return `https://${addressOf(this.#job.directory.plan, node, port)}`
  }
}
