/** Finds the methods of a NestJS application that have one of Conclave's decorators. */
import type { DiscoveryService, MetadataScanner } from '@nestjs/core'
import { CoordinationError } from '@conclave/core'

/**
 * What a decorator stores for a method. It belongs to the class and the method's name, not to the function, which
 * another decorator can replace.
 */
export interface MethodMetadata {
  readonly target: object
}

export class DecoratedMethods {
  readonly #discovery: DiscoveryService
  readonly #scanner: MetadataScanner

  constructor(discovery: DiscoveryService, scanner: MetadataScanner) {
    this.#discovery = discovery
    this.#scanner = scanner
  }

  /**
   * Returns the methods with this metadata, whose description names the decorator. Throws `BAD_OPTION` if one could
   * never run, so that the start fails, not the job.
   */
  find(metadata: symbol): readonly (readonly [instance: object, key: string])[] {
    // An alias of a provider has the same instance.
    const found = new Map<object, readonly string[]>()
    for (const wrapper of [
      ...this.#discovery.getProviders(),
      ...this.#discovery.getControllers(),
    ]) {
      const instance: unknown = wrapper.instance
      if (typeof instance !== 'object' || instance === null) continue
      const keys = this.#keysOf(instance, metadata)
      if (keys[0] !== undefined && !wrapper.isDependencyTreeStatic()) {
        const message = `the method ${keys[0]} with ${String(metadata.description)} would never run, because ${String(wrapper.name)} or one of its dependencies is request-scoped: move the job to a provider without such a dependency`
        throw new CoordinationError('BAD_OPTION', message)
      }
      found.set(instance, keys)
    }
    return [...found].flatMap(([instance, keys]) => keys.map((key) => [instance, key] as const))
  }

  /** Leaves out the methods that a subclass overrides. */
  #keysOf(instance: object, metadata: symbol): readonly string[] {
    const prototype = Object.getPrototypeOf(instance) as object | null
    if (prototype === null) return []
    return this.#scanner.getAllMethodNames(prototype).filter((key) => {
      const found = Reflect.getMetadata(metadata, prototype, key) as MethodMetadata | undefined
      return found !== undefined && Reflect.get(found.target, key) === Reflect.get(prototype, key)
    })
  }
}
