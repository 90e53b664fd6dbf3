/** Messages send their readers to the manual. What the last release prints must still lead somewhere. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { commits, lastRelease } from '../support/releases.ts'
import { readText, root } from '../support/source-files.ts'

/** `docs/page.md`, `docs/page.md#anchor`, or `"Heading" in docs/page.md`. */
const reference = /(?:"([^"]+)" in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g

const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')

test('each page and section that the last release prints exists', () => {
  const search = ['grep', '-h', 'docs/', commits[lastRelease], '--', 'packages/*/src/*']
  const lines = execFileSync('git', search, { cwd: root, encoding: 'utf8' })
  // Skip comments, and links into the copy of the manual that was installed with that release.
  const skipped = /^\s*(\/\/|\/?\*).*|node_modules\/conclave\/\S+/gm
  const printed = [...lines.replace(skipped, '').matchAll(reference)]

  expect(printed.map(([text]) => text)).toContain('"Losing a quorum" in docs/discovery.md')
  for (const [text, heading, path = '', anchor = heading] of printed) {
    const anchors = readText(path)
      .match(/(?<=^#+ ).+/gm)
      ?.map(anchorOf)
    if (anchor !== undefined) expect(anchors, text).toContain(anchorOf(anchor))
  }
})
