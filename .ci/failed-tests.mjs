// Prints the failures in a JSON report of vitest, so that the end of a long log repeats them.
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'

const firstLines = (message) => message.split('\n', 4).join('\n  ').slice(0, 600)

for (const file of JSON.parse(readFileSync(process.argv[2], 'utf8')).testResults) {
  const path = relative('.', file.name)
  if (file.message) console.log(`${path}\n  ${firstLines(file.message)}`)
  for (const { status, fullName, failureMessages } of file.assertionResults) {
    if (status === 'failed')
      console.log(`${path}: ${fullName}\n  ${firstLines(failureMessages[0])}`)
  }
}
