/** The job of the lines `steps-…`, for either system. */

type Step = (name: string, fn: () => Promise<unknown>) => Promise<unknown>

/** Saves two small results, and then calls `perform` in a third step. */
export async function threeSteps<Data>(
  step: Step,
  data: Data,
  perform: (data: Data) => Promise<void>,
): Promise<void> {
  const charge = await step('charge', () => Promise.resolve({ chargeId: 'ch_0123456789' }))
  await step('reserve', () => Promise.resolve({ ...(charge as object), count: 1 }))
  await step('ship', () => perform(data))
}
