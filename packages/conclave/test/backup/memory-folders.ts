/** Keeps the objects of `file:` URLs in memory during a test, so that a command can be ended after each of its requests. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { FolderObjectStore, MemoryObjectStore } from '@conclave/storage'
import { onTestFinished, vi } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

const requests = ['get', 'put', 'getVersioned', 'swap', 'list', 'folders', 'delete'] as const

export class MemoryFolders {
  /** Runs after a request has taken effect, and before its answer. */
  afterRequest: ((request: string, key: string) => unknown) | undefined
  readonly #stores = new Map<string, MemoryObjectStore>()

  constructor() {
    // oxlint-disable-next-line typescript/unbound-method
    const { get } = FolderObjectStore.prototype
    const urls = new WeakMap<FolderObjectStore, Promise<Uint8Array | null>>()
    const closed = new WeakSet<FolderObjectStore>()
    const send = async (from: FolderObjectStore, request: Request, values: Values) => {
      if (!urls.has(from)) urls.set(from, get.call(from, 'url'))
      const store = this.at(String(await urls.get(from)))
      if (closed.has(from)) throw new Error('the command has ended')
      const answer: unknown = await Reflect.apply(store[request], store, values)
      await this.afterRequest?.(request, values[0])
      return answer
    }
    const spies = [
      ...requests.map((request) =>
        vi.spyOn(FolderObjectStore.prototype, request).mockImplementation(function (
          this: FolderObjectStore,
          ...values: Values
        ) {
          return send(this, request, values) as never
        }),
      ),
      vi.spyOn(FolderObjectStore.prototype, 'close').mockImplementation(function (
        this: FolderObjectStore,
      ) {
        closed.add(this)
      }),
    ]
    onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
  }

  /** Returns the URL of a new, empty storage. */
  async add(): Promise<string> {
    const folder = await temporaryFolder()
    const url = pathToFileURL(folder).href
    await writeFile(join(folder, 'url'), url)
    this.#stores.set(url, new MemoryObjectStore())
    return url
  }

  at(url: string): MemoryObjectStore {
    return this.#stores.get(url)!
  }

  /** Returns a function that brings back the current objects of all storages. */
  save(): () => void {
    const saved = [...this.#stores.values()].map(({ objects }) => [objects, [...objects]] as const)
    return () => {
      for (const [objects, entries] of saved) {
        objects.clear()
        for (const [key, object] of entries) objects.set(key, object)
      }
    }
  }

  /** Aborts the command once a request for which `isLast` holds has taken effect. Returns false if none has come. */
  async interrupt(command: Command, isLast: (request: string, key: string) => boolean) {
    const ending = new AbortController()
    this.afterRequest = (request, key) => isLast(request, key) && ending.abort()
    try {
      await command({ signal: ending.signal })
    } catch (error) {
      if (!ending.signal.aborted) throw error
    } finally {
      this.afterRequest = undefined
    }
    return ending.signal.aborted
  }

  /** Calls `check` after each run of the command on the current objects. The first ends after one request, the next after two, and so on. */
  async interruptEverywhere(command: Command, check: () => Promise<void>): Promise<void> {
    const reset = this.save()
    for (let count = 1; ; count += 1) {
      let leftCount = count
      reset()
      if (!(await this.interrupt(command, () => (leftCount -= 1) === 0))) return
      await check()
    }
  }
}

type Request = (typeof requests)[number]
type Values = [key: string, ...rest: unknown[]]
type Command = (call: { readonly signal: AbortSignal }) => Promise<unknown>
