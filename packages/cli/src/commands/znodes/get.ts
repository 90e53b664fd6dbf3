/** `conclave get`: the value of a znode. */
import { isUtf8 } from 'node:buffer'
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, onLines } from '../../text/printable.ts'
import { znodeJson } from '../../text/znode-text.ts'
import { pathFrom } from './walk-flags.ts'

export const get = defineCommand({
  name: 'get',
  about: 'Prints the value of a znode',
  form: 'PATH',
  details: `A pipe or a file gets exactly the bytes of the value. A terminal gets text that cannot change it.`,
  examples: ['get /app/settings', 'get /app/logo > logo.png', 'get /app/settings --json'],
  async run({ values: [given = ''], ensemble, screen, limits, isJson, isInShell }) {
    const path = pathFrom(given)
    const { data, stat } = await (await ensemble.reader()).get(path, limits)
    if (isJson) await screen.write(jsonLine(znodeJson(path, stat, data)))
    else if (!screen.isTerminal) {
      await screen.write(data)
      // Separate the value from the next command's output.
      if (isInShell) await screen.write('\n')
    } else if (isUtf8(data)) await screen.write(`${onLines(Buffer.from(data).toString())}\n`)
    else
      await screen.write(
        `${String(data.length)} binary bytes; write them to a file: get … > FILE\n`,
      )
    return undefined
  },
})
