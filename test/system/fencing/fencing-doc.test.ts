/** docs/recipes/fencing.md shows the programs that `npm run suite -- fencing` runs. */
import { expect, test } from 'vitest'
import { readText } from '../../support/source-files.ts'

test.each(['sql', 'ts'])('docs/recipes/fencing.md shows examples/fencing.%s', (language) => {
  const [, block] =
    new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'ms').exec(
      readText('docs/recipes/fencing.md'),
    ) ?? []

  expect(block).toBe(readText(`examples/fencing.${language}`))
})
