/** The Fastify plugin, which provides the `App` as `fastify.conclave`. hosted-app.ts opens and closes the app. */
import { CoordinationError } from '@conclave/core'
import type { App } from '@conclave/recipes'
import { machineClock, warn } from '@conclave/runtime'
import type { Peer, SharedPeer } from 'conclave'
import { runsInDevelopment } from 'conclave/internal-host'
import type { FastifyPluginAsync } from 'fastify'
import { hideErrorMessages } from './fastify-errors.ts'
import {
  hostedAppKeys,
  startApp,
  type AdapterOptions,
  type HostedApp,
  type Lifecycle,
} from '../support/hosted-app.ts'

/** Options of the plugin. */
export interface FastifyAdapterOptions extends AdapterOptions {
  /** The name of the decorator. Default: `conclave`. Another one lets an application join twice. */
  readonly name?: string | undefined
}

/** The same options. An interface, so that an application can declare options of its own in it. */
// oxlint-disable-next-line typescript/no-empty-object-type
export interface ConclavePluginOptions extends FastifyAdapterOptions {}

declare module 'fastify' {
  interface FastifyInstance {
    /** This process as a member of its service. The plugin `conclave` sets it. */
    conclave: App<Peer | SharedPeer | undefined>
  }
}

/**
 * Joins the other processes and decorates Fastify with the `App`: `await fastify.register(conclave, { path, source })`.
 *
 * At the shutdown, running jobs finish before any `onClose` hook. The app closes after the plugins that were registered
 * later.
 */
export const conclave: FastifyPluginAsync<ConclavePluginOptions> = async (fastify, options) => {
  const { name = 'conclave' } = options
  if (fastify.hasDecorator(name)) {
    const message = `fastify.${name} exists already: set the option name to another value`
    throw new CoordinationError('BAD_OPTION', message)
  }
  // Fastify adds options of its own, such as `prefix`.
  const given = Object.fromEntries(hostedAppKeys.map((key) => [key, options[key]]))
  const closing = new AbortController()
  const { pluginTimeout = 0 } = fastify.initialConfig
  const lifecycle = {
    closing: closing.signal,
    close: () => fastify.close().catch(ignoreClosedServer),
  }
  const starting = startWithin(pluginTimeout, given as unknown as AdapterOptions, lifecycle)
  // Add the hook before awaiting the start, because Fastify abandons a plugin after its `pluginTimeout`.
  fastify.addHook('onClose', async () => {
    closing.abort()
    await (await starting.catch(() => undefined))?.close()
  })
  const hosted = await starting
  if (!runsInDevelopment(hosted.app.peer)) hideErrorMessages(fastify)
  fastify.decorate(name, hosted.app)
  if (!hasPreClose(fastify.version)) return
  fastify.addHook('preClose', async () => {
    hosted.begin()
    // Waiting here would answer requests with 503 meanwhile. The last hook to be added runs first, after the requests.
    // By now `addHook` refuses, but the method of avvio behind it does not.
    const avvio = fastify as unknown as { onClose(hook: () => Promise<void>): void }
    avvio.onClose(() => hosted.finishRuns())
  })
}

/**
 * Starts the app before Fastify abandons the plugin, if possible: a slow peer of `source` finishes its start in the
 * background. Other waits cannot be cut short, and Fastify's error does not name its option, so a warning comes first.
 */
function startWithin(
  timeoutMs: number,
  options: AdapterOptions,
  lifecycle: Lifecycle,
): Promise<HostedApp> {
  if (!(timeoutMs > 0)) return startApp(options, lifecycle)
  const message = `the plugin conclave is slow to start, and Fastify gives up on a plugin after ${String(timeoutMs)} ms. If that happens, raise the option pluginTimeout of fastify()`
  const timers = [machineClock.after(0.7 * timeoutMs, () => warn('CONCLAVE_WAITING', message))]
  const due = new Promise<void>((resolve) => {
    timers.push(machineClock.after(0.9 * timeoutMs, resolve))
  })
  return startApp(options, { ...lifecycle, due }).finally(() => {
    for (const cancel of timers) cancel()
  })
}

/** The drain has already closed the HTTP server, which early versions of Fastify 4 report as a failure. */
function ignoreClosedServer(error: unknown): undefined {
  if ((error as NodeJS.ErrnoException | undefined)?.code !== 'ERR_SERVER_NOT_RUNNING') throw error
  return undefined
}

/** That hook runs before Fastify waits for the requests. Versions before 4.16 refuse it. */
function hasPreClose(version: string): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major > 4 || minor >= 16
}

// Equivalent to fastify-plugin: makes the decorator visible to the whole application, not only to this plugin.
Object.assign(conclave, {
  [Symbol.for('skip-override')]: true,
  [Symbol.for('fastify.display-name')]: 'conclave',
  [Symbol.for('plugin-meta')]: { name: 'conclave', fastify: '4.x || 5.x' },
})
