/**
 * Notices the fires that node-cron ends without calling `onComplete`: the child process of a background task has ended, or has
 * stopped waiting for the coordinator, or an inline task was stopped in its `maxRandomDelay`. A time limit could not tell those
 * from a long run with `noOverlap`, during which node-cron is silent too.
 */
import type { ChildProcess } from 'node:child_process'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { argv } from 'node:process'
import { startTimer, systemClock } from '@conclave/recipes'
import type { getTasks, ScheduledTask, TaskContext } from 'node-cron'

/** node-cron reports no exit of the child with 0 or by SIGTERM, so this private field is needed. */
type Task = ScheduledTask & { readonly forkProcess?: ChildProcess | undefined }
type Registry = typeof getTasks

/** A fire that a task has asked for, and that is not known to have ended. */
interface OpenFire {
  readonly timeMs: number
  readonly child: ChildProcess | undefined
  readonly end: () => void
  execution?: TaskContext['execution']
}

export class AbandonedFires {
  readonly #registries = loadRegistries()
  /** Each task and child gets its listeners once, however many of its runs overlap. */
  readonly #open = new WeakMap<Task, Set<OpenFire>>()
  readonly #children = new WeakSet<ChildProcess>()

  /** Calls back once no task of this name can still run the fire. Returns a function that ends the watch. */
  watch(name: string, timeMs: number, onAbandoned: () => void): () => void {
    const tasks = this.#registries.flatMap((get) => [...get().values()] as Task[])
    const candidates = new Set(tasks.filter((task) => task.name === name))
    const forgetters = Array.from(candidates, (task) => {
      const fires = this.#firesOf(task)
      const end = (): void => {
        if (candidates.delete(task) && candidates.size === 0) onAbandoned()
      }
      const fire = { timeMs, child: task.forkProcess, end }
      if (isAlive(task)) fires.add(fire)
      else end()
      return () => fires.delete(fire)
    })
    return () => forgetters.forEach((forget) => forget())
  }

  #firesOf(task: Task): Set<OpenFire> {
    const fires = this.#open.getOrInsertComputed(task, followTask)
    const child = task.forkProcess
    if (child === undefined || this.#children.has(child)) return fires
    this.#children.add(child)
    child.once('exit', () => {
      for (const fire of fires) if (fire.child === child) fire.end()
    })
    return fires
  }
}

function isAlive(task: Task): boolean {
  if (!('forkProcess' in task)) return task.getStatus() !== 'stopped'
  const child = task.forkProcess
  return child?.exitCode === null && child.signalCode === null
}

/** Returns a set whose fires end when the task skips them, or cancels their random delay. */
function followTask(task: Task): Set<OpenFire> {
  const fires = new Set<OpenFire>()
  const firesAt = ({ date }: TaskContext): OpenFire[] =>
    [...fires].filter(({ timeMs }) => timeMs === date.getTime())
  task.on('execution:skipped', (context) => {
    for (const fire of firesAt(context)) fire.end()
  })
  task.on('execution:started', (context) => {
    for (const fire of firesAt(context)) fire.execution ??= context.execution
  })
  // That event precedes the delay. Without a delay, the run begins a few microtasks later, even after a stop.
  const endDelayed = (): void => {
    for (const { child, execution, end } of fires)
      if (child === undefined && execution !== undefined && !execution.startedAt) end()
  }
  task.on('task:stopped', () => void startTimer(systemClock, 1, endDelayed))
  return fires
}

/** node-cron has one copy for `require` and one for `import`, each with its own tasks. A copy within a bundle is not found. */
function loadRegistries(): Registry[] {
  const registries = [argv[1] ?? '', 'package.json'].flatMap((importer) =>
    ['.cjs', '.js'].flatMap((extension) => {
      try {
        const load = createRequire(resolve(importer))
        const file = load.resolve('node-cron').replace(/\.cjs$/, extension)
        return [(load(file) as { readonly getTasks: Registry }).getTasks]
      } catch {
        return []
      }
    }),
  )
  return [...new Set(registries)]
}
