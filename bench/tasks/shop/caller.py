"""Enqueues tasks for each line `COUNT LINES` of its input. At the next line it checks their results."""

import sys
import uuid

import django


def main():
    django.setup()
    from bench.tasks.shop.tasks import enqueue, value_of

    for command in sys.stdin:
        count, size = map(int, command.split())
        lines = [{"article": str(uuid.uuid4()), "name": f"a blue mug, size {n}", "cents": 1} for n in range(size)]
        ids = []
        for number in range(count):
            lines[0]["cents"] = number
            ids.append(enqueue(lines).id)
        print("enqueued", flush=True)
        sys.stdin.readline()
        if [value_of(each) for each in ids] != [number + size - 1 for number in range(count)]:
            sys.exit("a result is wrong")
        print("checked", flush=True)


if __name__ == "__main__":
    main()
