/** Messages send their readers to the manual, so each page and section that they name must exist. */
import { expect, test } from 'vitest'
import { listFiles, readText } from '../support/source-files.ts'

/** `docs/page.md`, `docs/page.md#anchor`, or `"Heading" in docs/page.md`. */
const reference = /(?:"([^"\n]+)" in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g

const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')

test('each page and section that a message names exists', () => {
  const comments = /^\s*(\/\/|\/?\*).*/gm
  const printed = listFiles()
    .filter((path) => /^packages\/[^/]+\/src\/.+\.ts$/.test(path))
    .flatMap((path) => [...readText(path).replace(comments, '').matchAll(reference)])

  expect(printed.map(([text]) => text)).toContain(
    '"Losing a quorum" in docs/deployments/volumes.md',
  )
  for (const [text, heading, path = '', anchor = heading] of printed) {
    const anchors = readText(path)
      .match(/(?<=^#+ ).+/gm)
      ?.map(anchorOf)
    if (anchor !== undefined) expect(anchors, text).toContain(anchorOf(anchor))
  }
})
