/** The metric that an app without a peer reports in place of those of a peer. */
import type { App } from '@conclave/recipes'
import type { MetricDefinition } from '../../peer/monitoring/metrics.ts'
import { prometheusName } from './prometheus-text.ts'

export const sessionMetric: MetricDefinition = {
  name: 'conclave.session.connected',
  kind: 'gauge',
  unit: '',
  description: '1 while the app has a session that is certain to be alive.',
}

/** Returns one value for each path that open apps without a peer have joined: 0 if any of them lacks a session. */
export function sessionValues(apps: Iterable<App>): ReadonlyMap<string, number> {
  const values = new Map<string, number>()
  for (const app of apps) {
    const { state } = app.health()
    if (app.peer !== undefined || state === 'closed') continue
    values.set(app.path, Math.min(values.get(app.path) ?? 1, Number(state === 'connected')))
  }
  return values
}

/** Returns the metric in the text format of Prometheus. */
export function sessionText(app: App): string {
  const name = prometheusName(sessionMetric)
  const value = sessionValues([app]).get(app.path) ?? 0
  return `# HELP ${name} ${sessionMetric.description}\n# TYPE ${name} gauge\n${name}{group=${JSON.stringify(app.path)}} ${String(value)}\n`
}
