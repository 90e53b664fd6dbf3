/** What somebody with a backup of an app could read. */
import type { App } from 'conclave/recipes'

/** Returns the paths and the data of all znodes of the app. */
export async function storedText(app: App): Promise<string> {
  const lines: string[] = []
  for await (const { path, data } of (await app.session()).scan(app.path, { depth: 'subtree' })) {
    lines.push(path, Buffer.from(data).toString('latin1'))
  }
  return lines.join('\n')
}
