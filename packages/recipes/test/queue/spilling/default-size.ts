import { defaultSettings } from '../../../src/queue/format/settings.ts'

/** Changes the default of `maxBytes` in this process, until the result is disposed. */
export function withDefaultSize(maxBytes: number): Disposable {
  const usual = { maxBytes: defaultSettings.maxBytes }
  Object.assign(defaultSettings, { maxBytes })
  return { [Symbol.dispose]: () => void Object.assign(defaultSettings, usual) }
}
