/** The examples in the guides are parts of the tests in test/package/examples. */
import ts from 'typescript'
import { expect, test } from 'vitest'
import { listFiles, readText } from '../../../support/source-files.ts'

/** Removes the indentation, which a page does not have. */
const flat = (text: string): string => text.replace(/^ +/gm, '')

test('every example in the guides is run by a test', () => {
  const files = listFiles()
  const tests = files.filter((path) => /^test\/package\/examples\/.+\.test\.ts$/.test(path))
  // readme.real.test.ts runs these files.
  const programs = ['examples/first-steps.ts', 'examples/report-job.ts']
  // test/package/install/hosts.ts runs these.
  const adapters = files.filter((path) => path.startsWith('examples/adapters/'))
  const tested = [...tests, ...programs, ...adapters].map((path) => flat(readText(path))).join('\n')
  const ofRecipes =
    /^README|^docs\/(recipes\/|frameworks\/|zookeeper\/sessions|security|start\/coming-from)/
  // Other tests read these pages.
  const elsewhere = /\/(fencing|testing|socket-io)\.md$/
  const pages = files.filter((path) => ofRecipes.test(path) && !elsewhere.test(path))
  const examples = pages.flatMap((path) =>
    [...readText(path).matchAll(/^```ts\n(.*?)^```/gms)].map(([, code = '']) => ({ path, code })),
  )
  const isComplete = (code: string): boolean =>
    ts.transpileModule(code, { reportDiagnostics: true }).diagnostics?.length === 0

  expect(pages.length).toBeGreaterThan(5)
  expect(examples.length).toBeGreaterThan(pages.length)
  expect(examples.filter(({ code }) => !tested.includes(flat(code)))).toEqual([])
  expect(examples.filter(({ code }) => !isComplete(code))).toEqual([])
})
