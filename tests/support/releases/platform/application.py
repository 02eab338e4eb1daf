"""A streams application that both releases run. Its join follows a new key, so this release sorts the join's input."""

from dataclasses import dataclass

from barnabas.streams import App, tumbling


@dataclass
class Sale:
    n: int
    product: str


@dataclass
class Basket:
    numbers: tuple[int, ...] = ()


def add(basket: Basket, sale: Sale) -> Basket:
    return Basket(tuple(sorted((*basket.numbers, sale.n))))


app = App("shop")
sales = app.stream("sales", value=Sale).rekey(lambda sale: sale.product).repartition(key=str, name="by-product")
sales.group_by_key().aggregate(Basket, add, name="baskets").to("baskets")
sales.group_by_key().window(tumbling(3600, grace=3600)).count(name="hours").to("hours")
sales.join(app.table("prices"), lambda sale, price: [sale.n, price["cents"]]).to("priced")
