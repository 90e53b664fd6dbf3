/** The groups of .ci/run name the programs that the suites have. Each suite is started to list them. */
import { expect, test } from 'vitest'
import { listFiles, readText } from '../support/source-files.ts'
import { commandsOf, expanded, output } from './ci-commands.ts'

const ofLongGroups = commandsOf('long')
const withNames = listFiles().filter(
  (path) =>
    path.endsWith('/run.ts') && /\bnew Runner\b|\brunSuite\b|\bprintList\(/.test(readText(path)),
)

test.each(withNames)('the long groups run every named program of %s', (path) => {
  const whole = ofLongGroups
    .map(expanded)
    .filter((line) => line.includes(path) && !line.includes('--short'))
    .map((line) => line.replace(/ --part \S+/, ''))
  const listed = [...new Set(whole)].flatMap((line) => output(`${line} --list`).split('\n'))
  const skipped = listed.filter((line) => !listed.includes(line.replace(/^skips /, 'runs ')))

  expect(listed).not.toEqual([])
  expect(skipped).toEqual([])
})

/** No group picks from more names. */
const ofAllSeeds = Array.from({ length: 40 }, (_, at) =>
  commandsOf('release checks long', at + 1),
).flat()

test.each(withNames)('every program that a seed picks from %s exists', (path) => {
  const lines = ofAllSeeds.map(expanded).filter((line) => line.includes(path))
  const words = lines.flatMap((line) =>
    line
      .slice(line.indexOf(path) + path.length)
      .replace(/ --(?!short|registry)\S+ \S+/g, '')
      .split(' '),
  )
  // Some programs exist only with a database, or only without one.
  const program = `node --conditions=@conclave/source ${path} --list`
  let unknown = [...new Set(words)].filter((word) => /^\w/.test(word))
  for (const variable of ['CLOUD=postgres', '']) {
    const listed = unknown.length > 0 ? output(`${variable} ${program}`).split(/\s/) : []
    unknown = unknown.filter((word) => !listed.includes(word))
  }

  expect(unknown).toEqual([])
})
