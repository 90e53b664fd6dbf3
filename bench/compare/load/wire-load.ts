/**
 * The load for ZooKeeper's protocol, in a process of its own. It serves Conclave, Apache ZooKeeper and the
 * stub.
 */
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import { Latencies } from '../../latencies.ts'
import {
  childrenPerParent,
  type LoadRequest,
  type LoadShape,
  type Operation,
  type Turn,
} from './requests.ts'
import {
  childrenRequest,
  createAllRequest,
  createRequest,
  getRequest,
  setAllRequest,
  setRequest,
  syncRequest,
} from './wire-frames.ts'
import { Wire } from './wire.ts'

const value = Buffer.alloc(100, 0x61)
/** The error of a reply: the znode exists. */
const nodeExists = -110

let wires: readonly Wire[] = []
/** The operations whose znodes exist for these connections. */
const prepared = new Set<Operation>()

// The servers end silent sessions, for example while other systems are measured.
setInterval(() => {
  for (const wire of wires) wire.ping()
}, 5_000)

answerRequests(async (request: LoadRequest): Promise<unknown> => {
  switch (request.type) {
    case 'connect':
      return await connect(request.ports, request.connections)
    case 'run':
      await prepare(request)
      return await run(request)
    case 'watch':
      return await watch()
    case 'fill':
      return await fill(request.znodes)
    case 'first-write':
      return await firstWrite(request.ports)
  }
})

/** Calls `act` for all items, a hundred at a time. */
async function forEach<Item>(
  items: readonly Item[],
  act: (item: Item, index: number) => Promise<unknown>,
): Promise<void> {
  const next = items.entries()
  const actor = async (): Promise<void> => {
    for (const [index, item] of next) await act(item, index)
  }
  await Promise.all(Array.from({ length: 100 }, actor))
}

async function connect(ports: readonly number[], connections: number): Promise<string> {
  const earlier = wires
  const opened: Wire[] = []
  wires = opened
  prepared.clear()
  await forEach(earlier, (wire) => wire.close())
  await forEach(Array.from({ length: connections }), async (_, index) => {
    opened.push(await Wire.open(ports[index % ports.length] ?? 0))
  })
  return 'connected'
}

/** Returns the path of a connection's own znode. */
function pathOf(index: number): string {
  return `/bench-${String(index).padStart(3, '0')}`
}

/** Returns the ten paths that a connection's transactions set. */
function pathsOf(index: number): readonly string[] {
  return Array.from({ length: 10 }, (_, number) => `${pathOf(index)}-${String(number)}`)
}

/** Creates the znodes that the operation needs, with values of this length. */
async function prepare({ operation, valueBytes }: LoadShape): Promise<void> {
  if (prepared.has(operation)) return
  prepared.add(operation)
  if (operation === 'children') {
    await fill(childrenPerParent)
    await forEach(wires, (wire) => wire.ask(syncRequest()))
    return
  }
  const data = Buffer.alloc(valueBytes, 0x61)
  await forEach(wires, async (wire, index) => {
    for (const path of operation === 'multi' ? pathsOf(index) : [pathOf(index)]) {
      const isNew = await create(wire, createRequest(path, data))
      if (!isNew) await wire.ask(setRequest(path, data))
    }
  })
}

/** Sends a request that creates znodes. Returns false if they exist. */
async function create(wire: Wire, request: Buffer): Promise<boolean> {
  const error = await wire.ask(request)
  if (error !== 0 && error !== nodeExists) throw new Error(`create failed: ${String(error)}`)
  return error === 0
}

function requestsOf(operation: Operation, index: number, data: Buffer): readonly Buffer[] {
  const path = pathOf(index)
  switch (operation) {
    case 'set':
      return [setRequest(path, data)]
    case 'get':
      return [getRequest(path)]
    case 'mixed':
      return [setRequest(path, data), ...Array.from({ length: 9 }, () => getRequest(path))]
    case 'multi':
      return [setAllRequest(pathsOf(index), data)]
    case 'children':
      return [childrenRequest('/tree/0')]
    case 'create':
      return [createRequest(`${path}/`, data, 'sequential')]
  }
}

async function run({
  operation,
  valueBytes,
  outstanding,
  seconds,
}: LoadRequest & { readonly type: 'run' }): Promise<Turn> {
  const latencies = new Latencies()
  const warmMs = performance.now() + seconds * 100
  const endMs = warmMs + seconds * 1_000
  let answers = 0
  let errors = 0
  let isOver = false
  const onAnswered = (tookMs: number, error: number, nowMs: number): void => {
    answers += 1
    if (error !== 0) errors += 1
    if (nowMs < warmMs) return
    isOver ||= nowMs >= endMs
    if (!isOver) latencies.add(tookMs)
  }
  const data = Buffer.alloc(valueBytes, 0x61)
  await Promise.all(
    wires.map((wire, index) =>
      wire.run(requestsOf(operation, index, data), outstanding, () => !isOver, onAnswered),
    ),
  )
  return { perSecond: latencies.count / seconds, ...latencies.percentiles(), errors, answers }
}

async function watch(): Promise<number> {
  const [writer] = wires
  if (writer === undefined) throw new Error('ask `connect` first')
  const path = '/watched'
  const isNew = await create(writer, createRequest(path, value))
  let left = wires.length
  let onAll: () => void = () => undefined
  const all = new Promise<void>((resolve) => (onAll = resolve))
  await forEach(wires, async (wire) => {
    if (isNew) await wire.ask(syncRequest())
    await wire.watch(path, () => {
      left -= 1
      if (left === 0) onAll()
    })
  })
  const begunMs = performance.now()
  await Promise.all([all, writer.ask(setRequest(path, value))])
  return performance.now() - begunMs
}

/** Creates the parents, then the children in transactions of a hundred. */
async function fill(znodes: number): Promise<string> {
  const [first] = wires
  if (first === undefined) throw new Error('ask `connect` first')
  await create(first, createRequest('/tree', value))
  const parents = Array.from(
    { length: znodes / childrenPerParent },
    (_, index) => `/tree/${String(index)}`,
  )
  const next = parents.values()
  await forEach(wires, async (wire) => {
    for (const parent of next) {
      if (!(await create(wire, createRequest(parent, value)))) continue
      for (let child = 0; child < childrenPerParent; child += 100) {
        const paths = Array.from(
          { length: 100 },
          (_, index) => `${parent}/${String(child + index).padStart(10, '0')}`,
        )
        await create(wire, createAllRequest(paths, value))
      }
    }
  })
  return 'filled'
}

function firstWrite(ports: readonly number[]): Promise<string> {
  return new Promise((resolve) => {
    const attempt = async (port: number): Promise<void> => {
      const wire = await Wire.open(port)
      const error = await wire.ask(createRequest('/written-', value, 'sequential'))
      if (error === 0) {
        clearInterval(timer)
        resolve('written')
      }
      await wire.close()
    }
    const timer = setInterval(() => {
      // A server that cannot write yet refuses the connection, or closes it.
      for (const port of ports) attempt(port).catch(() => undefined)
    }, 10)
  })
}
