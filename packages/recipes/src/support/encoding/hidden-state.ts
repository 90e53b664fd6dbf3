/** Finds out whether a class instance has state that its enumerable fields lack, such as a private field. Only getters can show that. */
import { isDeepStrictEqual, types } from 'node:util'

const gettersByPrototype = new WeakMap<object, readonly string[]>()
const failed = Symbol('failed')

/** Returns the name of a getter that throws or differs on a copy with only these fields, if there is one. */
export function hiddenGetterOf(instance: object, fields: object): string | undefined {
  const prototype = Object.getPrototypeOf(instance) as object
  const names = gettersOf(prototype)
  if (names.length === 0) return undefined
  const copy = Object.setPrototypeOf(
    Object.fromEntries(Object.entries(fields)),
    prototype,
  ) as object
  return names.find((name) => {
    const original = read(instance, name)
    if (original === failed) return false
    const copied = read(copy, name)
    if (copied === failed) return true
    if (types.isPromise(original) || isDeepStrictEqual(original, copied)) return false
    // A getter that depends on the time, or on chance, differs from itself too.
    return isDeepStrictEqual(original, read(instance, name))
  })
}

function gettersOf(prototype: object): readonly string[] {
  let names = gettersByPrototype.get(prototype)
  if (names !== undefined) return names
  const parent = Object.getPrototypeOf(prototype) as object | null
  const own = Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([, descriptor]) => descriptor.get !== undefined)
    .map(([name]) => name)
  // The root has only `__proto__`.
  names = parent === null ? [] : [...new Set([...own, ...gettersOf(parent)])]
  gettersByPrototype.set(prototype, names)
  return names
}

function read(object: object, name: string): unknown {
  try {
    const value: unknown = Reflect.get(object, name)
    // Nobody else would handle its rejection.
    if (types.isPromise(value)) value.catch(() => undefined)
    return value
  } catch {
    return failed
  }
}
