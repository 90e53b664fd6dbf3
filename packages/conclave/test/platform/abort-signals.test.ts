import { expect, test } from 'vitest'
import { onAbort } from '@conclave/runtime'

/** Returns a controller, and a function that counts the listeners of its signal. */
function countingController(): { readonly controller: AbortController; count: () => number } {
  const controller = new AbortController()
  const { signal } = controller
  let count = 0
  const add = signal.addEventListener.bind(signal)
  const remove = signal.removeEventListener.bind(signal)
  signal.addEventListener = (...call: Parameters<typeof add>) => {
    count += 1
    add(...call)
  }
  signal.removeEventListener = (...call: Parameters<typeof remove>) => {
    count -= 1
    remove(...call)
  }
  return { controller, count: () => count }
}

test('many callbacks share one listener, and each is called once', () => {
  const { controller, count } = countingController()
  const called: number[] = []

  for (let index = 0; index < 20; index += 1) onAbort(controller.signal, () => called.push(index))
  expect(count()).toBe(1)
  controller.abort()
  controller.abort()

  expect(called).toEqual(Array.from({ length: 20 }, (_, index) => index))
})

test('the listener is removed with the last callback, and added again with the next one', () => {
  const { controller, count } = countingController()
  const called: string[] = []
  const forgetFirst = onAbort(controller.signal, () => called.push('first'))
  const forgetSecond = onAbort(controller.signal, () => called.push('second'))

  forgetFirst()
  expect(count()).toBe(1)
  forgetSecond()
  forgetSecond()
  expect(count()).toBe(0)
  onAbort(controller.signal, () => called.push('third'))
  controller.abort()

  expect(called).toEqual(['third'])
})

test('a callback that another callback has removed is not called', () => {
  const controller = new AbortController()
  const called: string[] = []
  onAbort(controller.signal, () => {
    called.push('first')
    forget()
  })
  const forget = onAbort(controller.signal, () => called.push('second'))

  controller.abort()

  expect(called).toEqual(['first'])
})
