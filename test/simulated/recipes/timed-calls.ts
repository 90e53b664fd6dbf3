/** Every public call that takes a `timeoutMs`, for time-limits.deferred.test.ts. Only `followTopic` needs the real clock. */
import type { Call, Session } from 'conclave'
import { openMap } from '../../../packages/conclave/src/internal.ts'
import {
  Barrier,
  Cache,
  Counter,
  Election,
  Group,
  JobControl,
  listPlans,
  Lock,
  Once,
  overview,
  PlanControl,
  ReadWriteLock,
  Schedule,
  Semaphore,
  Value,
  type App,
  type Job,
} from 'conclave/recipes'
import type { TestEnsemble } from 'conclave/testing'

/** What a process has to make its calls with. */
export interface Caller {
  readonly app: App
  readonly session: Session
  readonly options: { readonly clock: TestEnsemble['clock'] }
}

export type TimedCall = (call: Call) => Promise<unknown>

const yearly = '0 0 1 1 *'
const rate = { limit: 1_000, perMs: 3_600_000 }
const large = { initial: '', large: true, chunkBytes: 1_024 }
const work = (): number => 1
const read = 'linearizable'

/** Starts a callback that never ends, and resolves when it runs. */
function begun(start: (fn: () => Promise<never>) => unknown): Promise<void> {
  return new Promise((resolve) => void start(() => (resolve(), new Promise(() => undefined))))
}

/** What another process owns or stores first, with the calls that need it. */
const setups: readonly (readonly [RegExp, (other: App) => Promise<unknown>])[] = [
  [/^taken.*(lock|acquire|holder|force)|overview/i, (other) => other.acquire('taken')],
  [/^taken.*(leader|Election)/, (other) => begun((fn) => other.lead('taken', fn))],
  [/^taken.*semaphore/i, (other) => begun((fn) => other.semaphore('taken', 1, fn).catch(work))],
  [/^taken.*once/, (other) => begun((fn) => other.once('taken', fn).catch(work))],
  [/^app.once|^Once/, (other) => other.once('done', work)],
  [/map|cache|stores|session/i, (other) => other.map('m').set('k', 1, { ttlMs: 3_600_000 })],
  [/^topic/, (other) => other.topic('t').publish(1)],
  [/^exact/, (other) => other.limiter('exact', { ...rate, exact: true }).take('k')],
  [/^schedules|Plan/, (other) => other.schedules('p').set('k', yearly)],
  [/^(job|Job|Schedule)/, (other) => other.schedule('j', yearly, work).pause()],
  [/large/, async (other) => (await other.value('large', large)).update(() => 'a'.repeat(2_000))],
]

/** Stores what the call with this name needs, or what all need. */
export async function populate(other: App, name?: string): Promise<void> {
  for (const [names, setUp] of setups)
    if (name === undefined || names.test(name)) await setUp(other)
}

/** Each entry prepares a call, while the network still works. */
type Calls = Record<string, (caller: Caller) => TimedCall | Promise<TimedCall>>

const jobs = new WeakMap<App, Job>()

/** An app can start a job only once. */
function jobOf({ app }: Caller): Job {
  const job = jobs.get(app) ?? app.schedule('j', yearly, work)
  jobs.set(app, job)
  return job
}

/** Returns the calls of one object, with `name` before their names. */
function callsOf<T>(
  name: string,
  create: (caller: Caller) => T | Promise<T>,
  calls: Record<string, (made: NoInfer<T>, call: Call) => Promise<unknown>>,
): Calls {
  const entries = Object.entries(calls).map(([key, perform]): [string, Calls[string]] => [
    `${name}.${key}`,
    async (caller) => {
      const made = await create(caller)
      return (call) => perform(made, call)
    },
  ])
  return Object.fromEntries(entries)
}

async function drain(items: AsyncIterable<unknown>): Promise<unknown[]> {
  const all = []
  for await (const item of items) all.push(item)
  return all
}

function lockCalls(name: string): Calls {
  const path = `/shop/locks/${name}`
  const side = {
    acquire: (lock: Pick<Lock, 'acquire'>, call: Call) => lock.acquire(call),
    tryAcquire: (lock: Pick<Lock, 'tryAcquire'>, call: Call) => lock.tryAcquire(call),
    run: (lock: Pick<Lock, 'run'>, call: Call) => lock.run(work, call),
  }
  return {
    ...callsOf(`${name}: app`, ({ app }) => app, {
      lock: (app, call) => app.lock(name, work, call),
      'lock of a list': (app, call) => app.lock(['a', name], work, call),
      acquire: (app, call) => app.acquire(name, call),
      tryLock: (app, call) => app.tryLock(name, work, call),
      tryLockAll: (app, call) => app.tryLockAll(['a', name], work, call),
      tryAcquire: (app, call) => app.tryAcquire(name, call),
      readLock: (app, call) => app.readLock(name, work, call),
      tryReadLock: (app, call) => app.tryReadLock(name, work, call),
      semaphore: (app, call) => app.semaphore(name, 1, work, call),
      trySemaphore: (app, call) => app.trySemaphore(name, 1, work, call),
      holder: (app, call) => app.holder(name, call),
      leader: (app, call) => app.leader(name, call),
      forceRelease: (app, call) => app.forceRelease(name, call),
      once: (app, call) => app.once(name, work, call),
      'once that is kept': (app, call) =>
        app.once(name, work, { ...call, keepMs: 5_000, others: 'skip' }),
    }),
    ...callsOf(
      `${name}: Lock`,
      ({ session, options }: Caller) => new Lock(session, path, options),
      {
        ...side,
        holder: (lock, call) => lock.holder(call),
        waiters: (lock, call) => lock.waiters(call),
        forceRelease: (lock, call) => lock.forceRelease(call),
      },
    ),
    ...callsOf(
      `${name}: ReadWriteLock.read`,
      ({ session, options }: Caller) => new ReadWriteLock(session, path, options).read,
      side,
    ),
    ...callsOf(
      `${name}: Semaphore`,
      ({ session, options }: Caller) =>
        new Semaphore(session, `/shop/semaphores/${name}`, 1, options),
      {
        ...side,
        holders: (semaphore, call) => semaphore.holders(call),
        waiters: (semaphore, call) => semaphore.waiters(call),
      },
    ),
    ...callsOf(
      `${name}: Election`,
      ({ session, options }: Caller) =>
        () =>
          new Election(session, `/shop/leaders/${name}`, options),
      {
        campaign: (election, call) => election().campaign(call),
        leader: (election, call) => election().leader(call),
      },
    ),
  }
}

function limiterCalls(): Calls {
  return callsOf('exact limiter', ({ app }) => app.limiter('exact', rate), {
    ready: (limiter, call) => limiter.ready(call),
    take: (limiter, call) => limiter.take('k', call),
    wait: (limiter, call) => limiter.wait('k', call),
    peek: (limiter, call) => limiter.peek('k', call),
    giveBack: (limiter, call) => limiter.giveBack('k', call),
    reset: (limiter, call) => limiter.reset('k', call),
  })
}

const controls = {
  history: (job: Pick<JobControl, 'history'>, call: Call) => job.history(call),
  pause: (job: Pick<JobControl, 'pause'>, call: Call) => job.pause(call),
  resume: (job: Pick<JobControl, 'resume'>, call: Call) => job.resume(call),
  runNow: (job: Pick<JobControl, 'runNow'>, call: Call) => job.runNow(call),
}
const lastRun = (job: Pick<JobControl, 'lastRun'>, call: Call) => job.lastRun(call)
const nextRun = (job: Pick<Schedule, 'nextRun'>, call: Call) => job.nextRun(call)
const update = (value: Value<string>, call: Call) => value.update((text) => `${text}!`, call)

export const timedCalls: Calls = {
  ...lockCalls('free'),
  ...lockCalls('taken'),
  ...limiterCalls(),
  ...callsOf('app', ({ app }) => app, {
    ready: (app, call) => app.ready(call),
    session: (app, call) => app.session(call),
    members: (app, call) => app.members(call),
    discover: (app, call) => app.discover(call),
    stores: (app, call) => app.stores(call),
    queues: (app, call) => app.queues(call),
    barrier: (app, call) => app.barrier('b', 100, call),
    'barrier that opens': (app, call) => app.barrier('b', 1, call),
    cache: (app, call) => app.cache('/shop/maps', call),
    value: (app, call) => app.value('v', { ...call, initial: '' }),
    'large value': (app, call) => app.value('large', { ...call, ...large }),
    durable: (app, call) => app.durable(work, call),
    'durable once': (app, call) => app.once('free', work, { ...call, durable: true }),
    'once that is done': (app, call) => app.once('done', work, call),
    onceRecord: (app, call) => app.onceRecord('done', call),
  }),
  ...callsOf('value', ({ app }: Caller) => app.value('v', { initial: '' }), { update }),
  ...callsOf('large value', ({ app }: Caller) => app.value('large', large), { update }),
  ...callsOf('counter', ({ app }) => app.counter('c'), {
    add: (counter, call) => counter.add(1, call),
    get: (counter, call) => counter.get(call),
  }),
  ...callsOf('map', ({ app }) => app.map('m'), {
    get: (map, call) => map.get('k', call),
    has: (map, call) => map.has('k', { ...call, read }),
    ttl: (map, call) => map.ttl('k', call),
    set: (map, call) => map.set('k', 2, call),
    add: (map, call) => map.add('new', 2, call),
    update: (map, call) => map.update('k', () => 2, call),
    delete: (map, call) => map.delete('k', call),
    take: (map, call) => map.take('k', call),
    keys: (map, call) => map.keys(call),
    entries: (map, call) => drain(map.entries(call)),
    clear: (map, call) => map.clear(call),
  }),
  ...callsOf('topic', ({ app }) => app.topic('t'), {
    publish: (topic, call) => topic.publish(1, call),
    subscribe: (topic, call) => topic.subscribe(call),
  }),
  ...callsOf('channels', ({ app }) => app.channels('c'), {
    publish: (channels, call) => channels.publish('k', 1, call),
    subscribe: (channels, call) => channels.subscribe('k', work, call),
  }),
  ...callsOf('job', jobOf, {
    ...controls,
    lastRun,
    nextRun,
  }),
  ...callsOf('schedules', ({ app }) => app.schedules('p'), {
    set: (plans, call) => plans.set('k', '@daily', call),
    get: (plans, call) => plans.get('k', call),
    list: (plans, call) => plans.list(call),
    history: (plans, call) => plans.history('k', call),
    nextRun: (plans, call) => plans.nextRun('k', call),
    pause: (plans, call) => plans.pause('k', call),
    resume: (plans, call) => plans.resume('k', call),
    runNow: (plans, call) => plans.runNow('k', call),
    delete: (plans, call) => plans.delete('k', call),
  }),
  ...callsOf(
    'Schedule',
    ({ session, options }: Caller) => new Schedule(session, '/shop/jobs/j', yearly, options),
    { ...controls, lastRun, nextRun },
  ),
  ...callsOf(
    'new Schedule',
    ({ session, options }: Caller) => new Schedule(session, '/a/b', yearly, options),
    { pause: controls.pause },
  ),
  ...callsOf(
    'JobControl',
    ({ session, options }: Caller) => new JobControl(session, '/shop/jobs/j', options),
    { ...controls, lastRun },
  ),
  ...callsOf(
    'PlanControl',
    ({ session, options }: Caller) => new PlanControl(session, '/shop/schedules/p', 'k', options),
    {
      ...controls,
      get: (plan, call) => plan.get(call),
    },
  ),
  ...callsOf(
    'Once',
    ({ session, options }: Caller) => new Once(session, '/shop/once/done', options),
    {
      run: (once, call) => once.run(work, call),
      record: (once, call) => once.record(call),
      forget: (once, call) => once.forget(call),
    },
  ),
  ...callsOf(
    'Counter',
    ({ session, options }: Caller) => new Counter(session, '/shop/counters/c', options),
    {
      add: (counter, call) => counter.add(1, call),
      get: (counter, call) => counter.get(call),
    },
  ),
  ...callsOf(
    'Group',
    ({ session, options }: Caller) => new Group(session, '/shop/members', options),
    {
      members: (group, call) => group.members(call),
      discover: (group, call) => group.discover(call),
    },
  ),
  ...callsOf(
    'Value',
    ({ session, options }: Caller) => new Value(session, '/v', { ...options, initial: '' }),
    {
      update,
      ready: (value, call) => value.ready(call),
    },
  ),
  ...callsOf('Cache', ({ session, options }: Caller) => new Cache(session, '/shop/maps', options), {
    ready: (cache, call) => cache.ready(call),
  }),
  ...callsOf(
    'Barrier',
    ({ session, options }: Caller) => new Barrier(session, '/b', 100, options),
    {
      wait: (barrier, call) => barrier.wait(call),
    },
  ),
  ...callsOf('session', ({ session }) => session, {
    listPlans: (session, call) => listPlans(session, '/shop/schedules/p', call),
    overview: (session, call) => overview(session, call),
    openMap: (session, call) => openMap(session, '/shop/maps/m', call),
    create: (session, call) => session.create('/a/b/c', '', { ...call, parents: true }),
    set: (session, call) => session.set('/shop', '', call),
    delete: (session, call) => session.delete('/shop/maps', { ...call, recursive: true }),
    commit: (session, call) => session.txn().create('/a').commit(call),
    get: (session, call) => session.get('/shop', { ...call, read }),
    find: (session, call) => session.find('/shop', call),
    findAll: (session, call) => session.findAll(['/shop', '/a'], { ...call, read }),
    exists: (session, call) => session.exists('/shop', call),
    children: (session, call) => session.children('/shop', call),
    countDescendants: (session, call) => session.countDescendants('/shop', call),
    ephemerals: (session, call) => session.ephemerals('/', call),
    getAcl: (session, call) => session.getAcl('/shop', call),
    setAcl: (session, call) =>
      session.setAcl('/shop', [{ scheme: 'world', id: 'anyone', permissions: 'cdrwa' }], call),
    getQuota: (session, call) => session.getQuota('/shop', call),
    setQuota: (session, call) => session.setQuota('/shop', { soft: { count: 1_000 } }, call),
    scan: (session, call) => drain(session.scan('/shop', call)),
    sync: (session, call) => session.sync(call),
    reached: (session, call) => session.reached((2 ** 40) as never, call),
    saved: (session, call) => session.saved(call),
    authenticate: (session, call) => session.authenticate('digest', 'a:b', call),
    close: (session, call) => session.close(call),
  }),
}
