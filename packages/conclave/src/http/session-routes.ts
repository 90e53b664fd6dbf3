/** The probes and the metrics of an app without a peer. As with a peer, a later outage of the ensemble fails no probe. */
import { messageOf } from '@conclave/core/internal'
import type { App } from '@conclave/recipes'
import { prometheusType } from '../metrics/prometheus-text.ts'
import { sessionText } from '../metrics/session-metric.ts'
import { text, type Answer } from './exchange.ts'

export function sessionRoutes(app: App): ReadonlyMap<string, () => Answer> {
  let wasConnected = false
  app.session().then(
    () => (wasConnected = true),
    // The app has closed.
    () => undefined,
  )
  const ready = (): Answer => {
    const { state, error } = app.health()
    if (state === 'closed') return text(503, 'the app is closed')
    if (wasConnected) return text(200, 'ok')
    return text(
      503,
      `the app has no session yet${error === undefined ? '' : `: ${messageOf(error)}`}`,
    )
  }
  return new Map([
    ['/livez', () => text(200, 'ok')],
    ['/readyz', ready],
    ['/metrics', () => ({ status: 200, type: prometheusType, body: sessionText(app) })],
  ])
}
