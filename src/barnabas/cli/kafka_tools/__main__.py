from barnabas.cli.kafka_tools.command import main

main()
