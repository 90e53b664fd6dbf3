/**
 * The metrics of peers in a registry of prom-client. The registry asks each metric for its values, so its classes
 * are not needed: they cannot take a histogram that was counted elsewhere.
 */
import type { Metric, Registry } from 'prom-client'
import { inspected, readingsOf, type InspectedPeer } from '../peer/inspection.ts'
import type { Peer } from '../peer/peer.ts'
import { metricDefinitions, type MetricDefinition, type Readings } from '../peer/readings.ts'
import { histogramSamples, prometheusName } from '../admin/metrics/prometheus-text.ts'

/** The peers of a registry. Their ids are a label of each value. */
class RegisteredPeers {
  readonly #peers = new Set<Peer & InspectedPeer>()
  readonly #failed = new WeakSet<Peer>()
  #reading: Promise<readonly Readings[]> | undefined

  /** Adds a peer until it is closed. One that has failed stays, and is shown as not ready. */
  add(peer: Peer): void {
    const added = inspected(peer)
    // One that is opened again replaces the failed one. With discovery, it has no id yet.
    for (const other of this.#peers) {
      if (peer.id === 0 ? this.#failed.has(other) : other.id === peer.id) this.#peers.delete(other)
    }
    this.#peers.add(added)
    void peer.closed.then((error) => {
      if (error === undefined) this.#peers.delete(added)
      else this.#failed.add(added)
    })
  }

  /** Reads all peers. The registry asks all metrics at once, and they share one reading. */
  read(): Promise<readonly Readings[]> {
    this.#reading ??= Promise.all(Array.from(this.#peers.values(), readingsOf)).finally(() => {
      this.#reading = undefined
    })
    return this.#reading
  }
}

const registered = new WeakMap<Registry, RegisteredPeers>()

/**
 * Adds the metrics of a peer to a registry of prom-client, until the peer is closed. Several peers can share a
 * registry. Throws if another metric has one of the names.
 */
export function register(peer: Peer, registry: Registry): void {
  let peers = registered.get(registry)
  if (peers === undefined) {
    peers = new RegisteredPeers()
    for (const metric of metricDefinitions) {
      registry.registerMetric(metricOf(metric, peers) as unknown as Metric)
    }
    registered.set(registry, peers)
  }
  peers.add(peer)
}

function metricOf(metric: MetricDefinition, peers: RegisteredPeers): object {
  const name = prometheusName(metric)
  const { kind: type, description: help } = metric
  // Over several processes, sums of states would be wrong.
  const shape = { name, help, type, aggregator: type === 'gauge' ? 'max' : 'sum' }
  return {
    ...shape,
    labelNames: ['peer'],
    get: async () => {
      const values = (await peers.read()).flatMap((readings) => valuesOf(name, metric, readings))
      return { ...shape, values }
    },
    /** Counters are those of the peer: only its restart resets them. */
    reset: () => undefined,
  }
}

function valuesOf(name: string, metric: MetricDefinition, { id, values }: Readings): object[] {
  const value = values.get(metric.name)
  const labels = { peer: String(id) }
  if (value === undefined) return []
  if (typeof value === 'number') return [{ value, labels }]
  return histogramSamples(value).map(([suffix, le, count]) => ({
    value: count,
    metricName: `${name}${suffix}`,
    labels: le === undefined ? labels : { le, ...labels },
  }))
}
