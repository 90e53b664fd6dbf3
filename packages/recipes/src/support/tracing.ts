/**
 * Makes spans with the OpenTelemetry SDK that the application has registered. It finds that SDK where every copy of
 * `@opentelemetry/api` 1.x does, in a global. So it needs no dependency and no setup, and works in a bundle too.
 */
import { messageOf, textPropertyOf } from '@conclave/core/internal'
import { codeOf } from './error-codes.ts'

const registryKey = Symbol.for('opentelemetry.js.api.1')
const spanKey = Symbol.for('OpenTelemetry Context Key SPAN')
const spanKinds = { internal: 0, producer: 3, consumer: 4 }
const errorStatus = 2

/** A context as the registered propagator writes it, such as `{ traceparent: '00-…' }`. */
export type TraceCarrier = Readonly<Record<string, string>>
export type Attributes = Readonly<Record<string, string | number | undefined>>

interface Context {
  getValue(key: symbol): unknown
  setValue(key: symbol, value: unknown): Context
  deleteValue(key: symbol): Context
}

interface SdkSpan {
  spanContext(): unknown
  setAttributes(attributes: Attributes): unknown
  setStatus(status: { code: number; message: string }): unknown
  recordException(exception: unknown): unknown
  end(): void
}

/** What the application has registered. */
interface Registry {
  readonly trace?: {
    getTracer(name: string): { startSpan(name: string, options: object, parent: Context): SdkSpan }
  }
  readonly context?: { active(): Context; with<T>(context: Context, fn: () => T): T }
  readonly propagation?: {
    inject(context: Context, carrier: Record<string, string>, setter: typeof fields): void
    extract(context: Context, carrier: TraceCarrier, getter: typeof fields): Context
  }
  readonly diag?: { error(message: string, cause: unknown): void }
}

const fields = {
  keys: (carrier: TraceCarrier): string[] => Object.keys(carrier),
  get: (carrier: TraceCarrier, key: string): string | undefined => carrier[key],
  set: (carrier: Record<string, string>, key: string, value: string): void => {
    carrier[key] = value
  },
}

/** The global has no root context. */
const rootContext = contextOf(new Map())

function contextOf(values: ReadonlyMap<symbol, unknown>): Context {
  return {
    getValue: (key) => values.get(key),
    setValue: (key, value) => contextOf(new Map(values).set(key, value)),
    deleteValue: (key) => contextOf(new Map(values).set(key, undefined)),
  }
}

function registry(): Registry | undefined {
  return (globalThis as { [registryKey]?: Registry })[registryKey]
}

/** Returns true if the application has registered a provider of tracers. */
export function isTracing(): boolean {
  return registry()?.trace !== undefined
}

export interface SpanStart {
  readonly name: string
  readonly kind: keyof typeof spanKinds
  readonly attributes: Attributes
  /** The context to continue, instead of the active one. An empty carrier begins a new trace. */
  readonly remote?: TraceCarrier
}

/** Returns `undefined` without an SDK, or if that fails. */
export function startSpan({ name, kind, attributes, remote }: SpanStart): Span | undefined {
  const { trace, context, propagation } = registry() ?? {}
  return guarded(() => {
    const parent =
      (remote ? propagation?.extract(rootContext, remote, fields) : context?.active()) ??
      rootContext
    const origin = remote && (parent.getValue(spanKey) as SdkSpan | undefined)
    const links = origin ? [{ context: origin.spanContext() }] : []
    const options = { kind: spanKinds[kind], attributes, links }
    const span = trace?.getTracer('conclave').startSpan(name, options, parent)
    return span && new Span(span, parent.setValue(spanKey, span))
  })
}

export class Span {
  readonly #span: SdkSpan
  readonly #context: Context

  constructor(span: SdkSpan, context: Context) {
    this.#span = span
    this.#context = context
  }

  /** Returns what another process needs to continue the trace below this span. */
  carrier(): TraceCarrier {
    const carrier = {}
    guarded(() => registry()?.propagation?.inject(this.#context, carrier, fields))
    return carrier
  }

  /** Calls `fn` with this span as the active one. */
  around<T>(fn: () => T): T {
    const manager = registry()?.context
    return manager === undefined ? fn() : manager.with(this.#context, fn)
  }

  /** Marks the span as failed. */
  fail(error: unknown): void {
    guarded(() => {
      const type = codeOf(error) ?? textPropertyOf(error, 'name') ?? '_OTHER'
      this.#span.setAttributes({ 'error.type': type })
      this.#span.setStatus({ code: errorStatus, message: messageOf(error) })
      this.#span.recordException(error ?? messageOf(error))
    })
  }

  end(attributes: Attributes = {}): void {
    guarded(() => {
      this.#span.setAttributes(attributes)
      this.#span.end()
    })
  }
}

/** A sampler, processor or propagator of the application that throws must not change how the traced work ends. */
function guarded<T>(useSdk: () => T): T | undefined {
  try {
    return useSdk()
  } catch (error) {
    registry()?.diag?.error('Conclave could not record a span', error)
    return undefined
  }
}
