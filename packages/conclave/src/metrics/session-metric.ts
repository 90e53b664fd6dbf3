/** The metrics that an app without a peer reports in place of those of a peer. */
import type { App, AppHealth } from '@conclave/recipes'
import type { MetricDefinition } from '../peer/monitoring/metrics.ts'
import { prometheusName } from './prometheus-text.ts'

export interface SessionMetric extends MetricDefinition {
  readonly holdsFor: (health: AppHealth) => boolean
  /** Returns the worse of two values. */
  readonly worseOf: (a: number, b: number) => number
}

export const sessionMetrics: readonly SessionMetric[] = [
  {
    name: 'conclave.session.connected',
    kind: 'gauge',
    unit: '',
    description: '1 while the app has a session that is certain to be alive.',
    holdsFor: ({ state }) => state === 'connected',
    worseOf: Math.min,
  },
  {
    name: 'conclave.session.indirect',
    kind: 'gauge',
    unit: '',
    description: '1 while the app reaches its replica only through the database.',
    holdsFor: ({ route }) => route === 'database',
    worseOf: Math.max,
  },
]

/** Returns one value for each path that open apps without a peer have joined: the worst of theirs. */
export function sessionValues(
  { holdsFor, worseOf }: SessionMetric,
  apps: Iterable<App>,
): ReadonlyMap<string, number> {
  const values = new Map<string, number>()
  for (const app of apps) {
    const health = app.health()
    if (app.peer !== undefined || health.state === 'closed') continue
    const value = Number(holdsFor(health))
    values.set(app.path, worseOf(values.get(app.path) ?? value, value))
  }
  return values
}

/** Returns the metrics in the text format of Prometheus. */
export function sessionText(app: App): string {
  const texts = sessionMetrics.map((metric) => {
    const name = prometheusName(metric)
    const value = sessionValues(metric, [app]).get(app.path) ?? 0
    return `# HELP ${name} ${metric.description}\n# TYPE ${name} gauge\n${name}{group=${JSON.stringify(app.path)}} ${String(value)}\n`
  })
  return texts.join('')
}
