// Creates a topic on a broker of Kafka, sends messages and receives them. Arguments: the broker.
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class KafkaProgram {
  public static void main(String[] arguments) throws Exception {
    Map<String, Object> settings =
        Map.of("bootstrap.servers", arguments[0], "group.id", "readers", "auto.offset.reset", "earliest");
    List<String> sent = IntStream.range(0, 1_000).mapToObj(number -> "order " + number).toList();
    try (Admin admin = Admin.create(settings)) {
      admin.createTopics(List.of(new NewTopic("orders", 1, (short) 1))).all().get();
    }
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      for (String message : sent) producer.send(new ProducerRecord<>("orders", message));
    }
    List<String> received = new ArrayList<>();
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("orders"));
      for (int second = 0; second < 120 && received.size() < sent.size(); second += 1) {
        consumer.poll(Duration.ofSeconds(1)).forEach(record -> received.add(record.value()));
      }
    }
    if (!received.equals(sent)) throw new AssertionError("received " + received.size() + " messages");
    System.out.println(received.size() + " messages in order");
  }
}
