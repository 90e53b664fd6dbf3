/** Checks that every warning in the source links to an entry of docs/warnings.md. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { warn, warnAtExit } from '@conclave/runtime'
import { listFiles, readText } from '../support/source-files.ts'

const sources = listFiles().filter((path) => /^packages\/[^/]+\/src\/.+\.ts$/.test(path))
const library = sources.filter((path) => !path.startsWith('packages/cli/'))

function namesIn(paths: readonly string[], pattern: RegExp): string[] {
  return [...new Set(paths.flatMap((path) => readText(path).match(pattern) ?? []))]
}

const codes = namesIn(library, /(?<!Variable = ')(?<=')CONCLAVE_[A-Z_]+(?=')/g)
const entries = readText('docs/warnings.md').split(/^### /m).slice(1)
const anchors = entries.map((text) => text.split('\n')[0]!.toLowerCase().replaceAll(' ', '-'))
const link = 'See node_modules/conclave/docs/warnings.md#'

async function emitted(emit: () => void): Promise<unknown> {
  const warned = once(process, 'warning')
  emit()
  return (await warned)[0]
}

test('docs/warnings.md has one entry for each warning, which says what to do', () => {
  expect(anchors.toSorted()).toEqual(codes.map((one) => one.toLowerCase()).sort())
  expect(entries.filter((text) => !/^What to do\b/m.test(text))).toEqual([])
})

test('no warning is emitted without its link', () => {
  const emits = /import \{[^}]*emitWarning|process\.emit(Warning|\('warning')/

  expect(sources.filter((path) => emits.test(readText(path)))).toEqual([
    'packages/runtime/src/warning.ts',
  ])
})

test.each([warn, warnAtExit])('%o adds the link, and leaves the message as it is', async (emit) => {
  expect(await emitted(() => emit('CONCLAVE_DISK_LOW', 'a test'))).toMatchObject({
    name: 'ConclaveWarning',
    code: 'CONCLAVE_DISK_LOW',
    message: 'a test',
    detail: `${link}conclave_disk_low`,
  })
})
